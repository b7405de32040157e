// Rules for requests about streams.
#pragma once

#include "net/auth/gatekeeper.hpp"
#include "net/backend.hpp"
#include "net/http/problem.hpp"

namespace cairn::net {

/// 400 unless `name` is a valid stream or cursor name. `what` appears in the message.
[[nodiscard]] std::optional<problem> check_stream_name(std::string_view name,
                                                       std::string_view what = "stream");
/// 400 unless a valid name can start with `prefix`.
[[nodiscard]] std::optional<problem> check_prefix(std::string_view prefix,
                                                  std::string_view what = "prefix");

/// Checks names, permissions and record sizes of an append to several streams.
[[nodiscard]] std::optional<problem> check_appends(std::span<const proto::command> parts,
                                                   caller& who, const backend& node);
/// Checks the values of any other command, but not the permission for it.
[[nodiscard]] std::optional<problem> check_command(const proto::command& c);

/// A filter for list_query::shown. Do not use `who` afterwards.
[[nodiscard]] std::shared_ptr<const list_query::name_filter> readable_by(caller who);

/// The error of an append to several streams. It names the stream that caused it, if any.
[[nodiscard]] problem problem_of_appends(const failure& what, std::span<const std::string> streams);

/// The stream's settings, with the node's record size limit if the stream has none.
[[nodiscard]] stream_settings effective_settings(const stream_info& stream, const backend& node);

/// Splits the receipt of an append to several streams. `counts`: the records in each part.
[[nodiscard]] std::vector<append_receipt> receipts_of(append_receipt whole,
                                                      std::span<const std::uint32_t> counts);

/// Makes an idempotency key or producer id private to the subject of `who`. Otherwise one subject
/// could fence another's producer, or test guesses of its records. Call it once for each write.
void scope_identity(proto::command& write, const caller& who);

}  // namespace cairn::net
