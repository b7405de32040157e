#include "actors/state/rules/content_rules.hpp"

#include "proto/record_codec.hpp"
#include "storage/base/text.hpp"

namespace cairn::actors {
namespace {

bool lacks_a_key(byte_span records) {
  proto::batch_reader reader(records);
  for (proto::record_view record; reader.next(record);) {
    if (!record.key) return true;
  }
  return false;
}

}  // namespace

std::optional<append_outcome> refuse_records(const stream_settings& settings,
                                             const proto::command& part) {
  const byte_span records = part.body().records;
  const std::uint64_t limit = settings.max_record_bytes;
  if (limit != 0 && records.size() > limit && proto::largest_record_bytes(records) > limit) {
    return append_outcome{.code = errc::too_large,
                          .detail = fmt::format("stream '{}' accepts records of at most {} bytes",
                                                part.stream, limit)};
  }
  if (settings.compact == 0 || (!part.durable && !lacks_a_key(records))) return std::nullopt;
  return append_outcome{
      .code = errc::invalid_argument,
      .detail = part.durable
                    ? fmt::format("stream '{}' cannot have a content type: the defaults of its "
                                  "prefix set compact",
                                  part.stream)
                    : fmt::format("stream '{}' has the setting compact, so each record needs a "
                                  "key. Over HTTP, send the header Cairn-Key, or \"key\" in a "
                                  "batch of the type application/vnd.cairn.records+json",
                                  part.stream)};
}

bool has_type(const stream_row& s, std::string_view type) {
  return s.durable && iequals(media_type_of(s.durable->content_type), media_type_of(type));
}

append_outcome wrong_type(const stream_row& s, std::string_view type) {
  return {.code = errc::content_type_mismatch,
          .detail = s.durable ? fmt::format("stream '{}' has the content type {}, not {}", s.name,
                                            s.durable->content_type, type)
                              : fmt::format("stream '{}' has no content type; append to it "
                                            "at /v1/streams/{{stream}}/records",
                                            s.name)};
}

append_outcome already_closed(const stream_row& s) {
  return {.code = errc::stream_closed, .detail = fmt::format("stream '{}' is closed", s.name)};
}

std::optional<append_outcome> check_native(const state_tables& state, const stream_row& s,
                                           const proto::command& c) {
  if (c.durable || c.body().count == 0) return std::nullopt;
  if (s.durable->closed) return already_closed(s);
  proto::batch_reader reader(c.body().records);
  for (proto::record_view record; reader.next(record);) {
    if (record.tombstone && state.rules() >= proto::k_cluster_version_gaps) {
      return append_outcome{
          .code = errc::invalid_argument,
          .detail =
              fmt::format("stream '{}' has a content type, so it takes no tombstone", s.name)};
    }
    if (!has_type(s, content_type_of(record))) return wrong_type(s, content_type_of(record));
  }
  return std::nullopt;
}

}  // namespace cairn::actors
