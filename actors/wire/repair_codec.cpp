#include "actors/wire/repair_codec.hpp"

#include "actors/raft/messages.hpp"
#include "actors/wire/entry_codec.hpp"
#include "actors/wire/head.hpp"
#include "storage/base/text.hpp"

#include <algorithm>

namespace cairn::wire {
namespace {

// Validate the entries with the same rules as a Raft append.
status check_entries(const std::vector<raft::entry>& entries) {
  if (entries.empty()) return {};
  const raft::entry& first = entries.front();
  if (first.index.value() == 0 || first.index >= raft::k_index_limit) {
    return refused("index of an entry", first.index.value());
  }
  const log_index before = raft::prior(first.index);
  raft::message as_append{raft::node_id(1), raft::node_id(2),
                          std::max(first.term, entries.back().term), raft::append_request{}};
  auto& append = std::get<raft::append_request>(as_append.body);
  append.prev = {before, before.value() == 0 ? term_id(0) : first.term};
  append.entries = entries;
  const auto reason = raft::malformed(as_append);
  if (reason.empty()) return {};
  return invalid("entries of a repair: {}", reason);
}

}  // namespace

envelope_parts encode_repair(const repair_request& request) {
  v1::RepairRequest head;
  head.set_id(request.id);
  head.set_first(request.first.value());
  head.set_end(request.end.value());
  return {peer_kind::request, peer_lane::control, head_bytes(head), {}};
}

result<repair_request> decode_repair(const shared_bytes& head, const shared_bytes& body) {
  if (!body.empty()) return refused("size of the body", body.size());
  v1::RepairRequest from;
  if (auto parsed = parse_head(head, body, from); !parsed) return parsed.error();
  if (from.first() == 0) return refused("first", from.first());
  if (from.end() <= from.first() || log_index(from.end()) >= raft::k_index_limit) {
    return refused("end", from.end());
  }
  return repair_request{from.id(), log_index(from.first()), log_index(from.end())};
}

envelope_parts encode_repair_answer(const repair_answer& answer) {
  CAIRN_CHECK(answer.entries.size() <= k_items_max, "{} entries in an answer",
              answer.entries.size());
  v1::RepairAnswer head;
  body_writer body;
  head.set_id(answer.id);
  head.set_detail(clean_text(answer.detail));
  head.set_later(answer.later);
  head.set_trimmed(answer.trimmed);
  for (const raft::entry& e : answer.entries) {
    put_entry(head.add_entries(), e);
    body.add(e.payload);
  }
  CAIRN_CHECK(body.size_bytes() <= k_body_bytes_max, "{} bytes in an answer", body.size_bytes());
  return {peer_kind::answer, peer_lane::bulk, head_bytes(head), body.finish()};
}

result<repair_answer> decode_repair_answer(const shared_bytes& head, const shared_bytes& body) {
  v1::RepairAnswer from;
  if (auto parsed = parse_head(head, body, from); !parsed) return parsed.error();
  const auto count = static_cast<std::size_t>(from.entries_size());
  if (count > k_items_max) return refused("entries of an answer", count);
  repair_answer answer{from.id(), clean_text(from.detail()), {}, from.later(), from.trimmed()};
  answer.entries.reserve(count);
  body_reader payloads(body);
  for (const auto& one : from.entries()) {
    auto e = decode_entry(one, payloads);
    if (!e) return e.error();
    answer.entries.push_back(std::move(*e));
  }
  if (auto end = payloads.at_end(); !end) return end.error();
  if (auto checked = check_entries(answer.entries); !checked) return checked.error();
  return answer;
}

}  // namespace cairn::wire
