#pragma once
// Writes whose rules are the same in every protocol. Each function checks its input and submits it
// through request::write() or change_cluster(). Failures go to request::fail(), now or later.

#include "net/records/append_body.hpp"
#include "net/service/request.hpp"

namespace cairn::net {

struct stream_receipt {
  std::string stream;
  append_receipt receipt;
};

/// The commands point into `appends`.
[[nodiscard]] std::vector<proto::command> commands_of(std::span<const stream_append> appends);

/// Appends to several streams, atomically. Checks names, permissions and record sizes. `done` gets
/// one receipt for each part. A failure names the stream that caused it, if any.
void append_atomically(request& from, std::span<proto::command> parts,
                       std::function<void(const std::vector<stream_receipt>&)> done);

/// Checks the values of a command other than an append, but not the permission for it.
[[nodiscard]] std::optional<failure> check_command(const proto::command& c);

/// Changes the members or the leader. invalid_argument names the field: `id`, `node` or `peer`.
void change_members(request& from, cluster_change change,
                    const std::function<void(const cluster_changed&)>& done);

}  // namespace cairn::net
