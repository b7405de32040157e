// The rules of the Durable Streams protocol. See docs/internals/adr/0042-durable-streams.md.
#include "actors/state/stream_state.hpp"
#include "proto/record_codec.hpp"
#include "storage/base/text.hpp"

#include <fmt/format.h>

namespace cairn::actors {
namespace {

bool has_type(const stream_state::stream& s, std::string_view type) {
  return s.durable && iequals(media_type_of(s.durable->content_type), media_type_of(type));
}

append_outcome wrong_type(const stream_state::stream& s, std::string_view type) {
  return {.code = errc::content_type_mismatch,
          .detail = s.durable ? fmt::format("stream '{}' has the content type {}, not {}", s.name,
                                            s.durable->content_type, type)
                              : fmt::format("stream '{}' has no content type; append to it "
                                            "at /v1/streams/{{stream}}/records",
                                            s.name)};
}

append_outcome already_closed(const stream_state::stream& s) {
  return {.code = errc::stream_closed, .detail = fmt::format("stream '{}' is closed", s.name)};
}

/// How the stream differs from what a PUT asks for; empty: it does not.
std::string difference_from(const stream_state::stream& s, const proto::durable_write& wanted) {
  if (!s.durable) return "without a content type; delete it, then create it at /v1/stream/";
  const durable_info& is = *s.durable;
  if (!has_type(s, wanted.content_type)) return "with Content-Type " + is.content_type;
  if (is.expiry != wanted.expiry) return "with another Stream-TTL or Stream-Expires-At";
  if (is.closed != wanted.closes) return is.closed ? "and is closed" : "and is open";
  const bool same_fork =
      wanted.forks_at_end ? is.fork.source_id == wanted.fork.source_id : is.fork == wanted.fork;
  return same_fork ? "" : "with another Stream-Forked-From or fork offset";
}

}  // namespace

std::optional<append_outcome> stream_state::check_native(const stream& s,
                                                         const proto::command& c) const {
  if (c.durable || c.body().count == 0) return std::nullopt;
  if (s.durable->closed) return already_closed(s);
  proto::batch_reader reader(c.body().records);
  for (proto::record_view record; reader.next(record);) {
    if (record.tombstone && rules_ >= proto::k_cluster_version_gaps) {
      return append_outcome{
          .code = errc::invalid_argument,
          .detail =
              fmt::format("stream '{}' has a content type, so it takes no tombstone", s.name)};
    }
    if (!has_type(s, content_type_of(record))) return wrong_type(s, content_type_of(record));
  }
  return std::nullopt;
}

append_outcome stream_state::missing_durable(std::string_view name) const {
  if (!is_held(name))
    return {.code = errc::not_found, .detail = fmt::format("stream '{}' does not exist", name)};
  return {.code = errc::stream_deleted,
          .detail = fmt::format("stream '{}' was deleted, and still has forks", name)};
}

bool stream_state::inherits(const stream& s, std::uint64_t id, std::uint64_t offset) const {
  std::uint64_t at = s.id;
  while (at > id) {  // a source is older than its forks
    fork_point fork;
    if (const auto held = held_.find(at); held != held_.end()) {
      fork = {held->second.source_id, held->second.fork_offset.value_or(offset)};
    } else if (const stream* const one = find(at); one != nullptr && one->durable) {
      fork = one->durable->fork;
    }
    if (offset > fork.offset || fork.source_id >= at) return false;
    if (fork.generation == id) return true;  // a restore may have left out the forks between
    at = fork.source_id;
  }
  return at == id;
}

append_outcome stream_state::write_durable(const context& at) {
  const proto::command& c = write_[0];
  auto known = c.durable->creates ? judge_creation() : judge_durable_append();
  append_outcome outcome = known ? *std::move(known) : store_durable(at);
  const stream* const s = targets_[0];
  if (s == nullptr || !s->durable) return outcome;
  durable_outcome& now = outcome.durable;
  now.end = outcome.count > 0 ? outcome.offset.value() + outcome.count : s->next_offset;
  now.generation = s->durable->fork.generation_at(now.end, s->id);
  now.closed = s->durable->closed && now.end == s->next_offset;
  if (const auto last = identities_.last_of_producer(c, s->id)) {
    now.epoch = last->epoch;
    now.seq = last->seq;
  }
  return outcome;
}

std::optional<append_outcome> stream_state::judge_creation() const {
  const proto::command& c = write_[0];
  const auto taken = [&](std::string_view why) {
    return append_outcome{.code = errc::already_exists,
                          .detail = fmt::format("stream '{}' {}", c.stream, why)};
  };
  if (const stream* const s = targets_[0]) {
    const std::string difference = difference_from(*s, *c.durable);
    return difference.empty() ? append_outcome{.replayed = true}
                              : taken("already exists " + difference);
  }
  if (is_held(c.stream)) return taken("was deleted; delete its forks to use the name again");
  if (auto refused = refuse_streams(1, by_id_.size() + held_.size())) return refused;
  if (c.durable->fork.source_id == 0) return std::nullopt;
  const stream* const source = find(c.durable->fork.source_id);
  if (source == nullptr)
    return append_outcome{.code = errc::not_found, .detail = "the source of the fork was deleted"};
  if (!has_type(*source, c.durable->content_type))
    return wrong_type(*source, c.durable->content_type);
  return std::nullopt;
}

// Check for the node's own retry first, then in the protocol's order: closed, content type,
// producer, Stream-Seq.
std::optional<append_outcome> stream_state::judge_durable_append() const {
  const proto::command& c = write_[0];
  const stream* const s = targets_[0];
  if (s == nullptr) return missing_durable(c.stream);
  const bool producer = c.identity && c.identity->producer;
  if (c.identity && !producer) {
    if (auto known = identities_.judge(write_, s->id)) return known;
    // The first attempt went to an earlier stream of this name.
    if (identities_.knows_key(c)) return missing_durable(c.stream);
  }
  if (s->durable && s->durable->closed) {
    const bool repeats = producer ? c.identity == s->durable->closed_by : c.body().count == 0;
    return repeats ? append_outcome{.replayed = true} : already_closed(*s);
  }
  if (!s->durable || (c.body().count > 0 && !has_type(*s, c.durable->content_type)))
    return wrong_type(*s, c.durable->content_type);
  if (auto known = producer ? judge_durable_producer(*s) : std::nullopt) return known;
  if (c.durable->seq.empty() || c.durable->seq > s->durable->last_seq) return std::nullopt;
  return append_outcome{
      .code = errc::stream_seq_conflict,
      .detail = fmt::format("Stream-Seq '{}' must sort after '{}' as text; pad numbers with zeros",
                            c.durable->seq, s->durable->last_seq)};
}

// Unlike Cairn's own producers, these start at 0, and the number alone makes a duplicate.
std::optional<append_outcome> stream_state::judge_durable_producer(const stream& s) const {
  const proto::append_identity& who = *write_[0].identity;
  const auto last = identities_.last_of_producer(write_[0], s.id);
  if (last && who.epoch == last->epoch && who.seq <= last->seq)
    return append_outcome{.replayed = true};
  if (who.seq != 0 && (!last || who.epoch > last->epoch)) {
    return append_outcome{
        .code = last ? errc::invalid_argument : errc::sequence_gap,
        .detail =
            fmt::format("Producer-Seq is {}, but a new producer or epoch starts at 0", who.seq)};
  }
  return identities_.judge(write_, s.id);
}

append_outcome stream_state::store_durable(const context& at) {
  proto::command& c = write_[0];
  c.may_create = true;
  append_outcome outcome = check_append();
  if (outcome.code != errc::none) return outcome;
  if (c.durable->creates) targets_[0] = &create_durable(c);
  stream& s = *targets_[0];
  outcome.offset = record_offset(s.next_offset);
  outcome.timestamp_ms = s.durable->used_ms = at.entry.timestamp_ms;
  outcome.term = at.entry.term;
  outcome.index = at.entry.index;
  outcome.position = record_offset(at.position);
  if (c.body().count > 0) {
    store(s, c, at.position, at);
  } else {
    at.out.changed.push_back(std::hash<std::string_view>{}(s.name));
  }
  if (!c.durable->seq.empty()) s.durable->last_seq = c.durable->seq;
  s.durable->closed = c.durable->closes;
  if (c.durable->closes) ++revisions_;
  if (c.durable->closes && c.identity && c.identity->producer) s.durable->closed_by = c.identity;
  if (c.identity) identities_.remember(write_, s.id, outcome);
  touch(s);
  return outcome;
}

stream_state::stream& stream_state::create_durable(const proto::command& c) {
  const proto::durable_write& wanted = *c.durable;
  stream& s = create(c.stream, defaults_for(c.stream), c.subject);
  s.durable = std::make_unique<stream::protocol>(
      durable_info{std::string(wanted.content_type), wanted.expiry, wanted.fork});
  if (wanted.expiry != stream_expiry{} || wanted.first_offset != 0) {
    if (!s.limited) s.limited = std::make_unique<stream::limits>();
    s.limited->floor.offset = s.next_offset = wanted.first_offset;
    queue_expiry(s, expiry_of(s));
  }
  if (wanted.fork.source_id != 0) ++fork_counts_[wanted.fork.source_id];
  return s;
}

unix_ms stream_state::durable_expiry_of(const stream& s, const expiry_time& now,
                                        unix_ms leads_since_ms) const {
  constexpr unix_ms k_after_election_ms = 60'000;
  const stream_expiry& expiry = s.durable->expiry;
  if (!expiry.ttl_s) return expiry.at_ms;
  const auto ttl_ms = static_cast<unix_ms>(*expiry.ttl_s) * 1000;
  unix_ms used_ms = now.settled_at(std::max({s.created_ms, s.last_append_ms, s.durable->used_ms}));
  if (now.settled_ms != 0) used_ms = std::max(used_ms, s.durable->read_ms);  // never when applying
  // Readers could not renew the stream while there was no leader.
  const unix_ms elected_ms = std::max(now.settled_at(term_start_ms_), leads_since_ms);
  return std::max(used_ms + ttl_ms, elected_ms + std::min(ttl_ms, k_after_election_ms)) +
         expiry.grace_ms();
}

// A fork has its own copy of the records, so only the name of its source must stay.
void stream_state::remove_durable(const stream& s) {
  std::uint64_t source = s.durable->fork.source_id;
  if (fork_counts_.contains(s.id)) {
    held_name& held = held_[s.id] = {s.name, source};
    if (source != 0 && rules() >= proto::k_cluster_version_safeguards)
      held.fork_offset = s.durable->fork.offset;
    held_names_.insert(s.name);
    changed_held_.insert(s.id);
    return;
  }
  while (source != 0 && --fork_counts_[source] == 0) {
    fork_counts_.erase(source);
    const auto released = held_.extract(source);
    if (released.empty()) return;
    stream_owners_.set(source, k_no_subject);
    held_names_.erase(released.mapped().name);
    changed_held_.insert(std::exchange(source, released.mapped().source_id));
  }
}

// --- rows ----------------------------------------------------------------------------------------

void stream_state::put_durable(std::string& to, const stream::protocol& d) {
  proto::put_durable_write(to, {.closes = d.closed,
                                .content_type = d.content_type,
                                .seq = d.last_seq,
                                .expiry = d.expiry,
                                .fork = d.fork});
  put_numbers(to, d.used_ms);
  if (!d.closed_by) return;
  put_fixed(to, d.closed_by->hash);
  put_numbers(to, d.closed_by->epoch, d.closed_by->seq);
}

void stream_state::restore_durable(stream& s, varint_reader& from) {
  const proto::durable_write saved = proto::take_durable_write(from);
  s.durable = std::make_unique<stream::protocol>(
      durable_info{std::string(saved.content_type), saved.expiry, saved.fork, saved.closes});
  s.durable->last_seq = saved.seq;
  s.durable->used_ms = static_cast<unix_ms>(std::min(from.number(), k_setting_max));
  if (!from.empty())
    s.durable->closed_by = {from.fixed<hash128>(), true, from.number(), from.number()};
  if (saved.fork.source_id != 0) ++fork_counts_[saved.fork.source_id];
}

void stream_state::take_held(state_rows& to) {
  const auto put = [&](std::uint64_t id) {
    std::string value;
    if (const auto found = held_.find(id); found != held_.end()) {
      put_text(value, found->second.name);
      put_numbers(value, found->second.source_id);
      if (const auto offset = found->second.fork_offset) put_numbers(value, *offset);
    }
    to.add(row_kind::held, id, value);
  };
  take_changed(changed_held_, to, put);
  held_sweep_.take(held_, to, [&](const auto& known) { put(known.first); });
}

void stream_state::restore_held(std::uint64_t id, varint_reader& from) {
  held_name& held = held_[id] = {std::string(from.text()), from.number()};
  if (!from.empty()) held.fork_offset = from.number();
  held_names_.insert(held.name);
  if (held.source_id != 0) ++fork_counts_[held.source_id];
}

}  // namespace cairn::actors
