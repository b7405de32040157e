#include "actors/state/rules/durable_rules.hpp"

#include "actors/state/rules/append_rules.hpp"
#include "actors/state/rules/condition_rules.hpp"
#include "actors/state/rules/content_rules.hpp"
#include "actors/state/rules/life_rules.hpp"
#include "actors/state/rules/run_rules.hpp"

namespace cairn::actors {
namespace {

/// The request has shown ids.
fork_point stored_fork(const state_tables& state, fork_point fork) {
  if (fork.source_id == 0) return fork;
  const std::uint64_t source = state.breaks.stored(fork.source_id);
  fork.source_id = source != 0 ? source : UINT64_MAX;  // still a fork, of no stream
  fork.generation = state.breaks.stored(fork.generation);
  return fork;
}

/// How the stream differs from what a PUT asks for; empty: it does not.
std::string difference_from(const stream_row& s, const proto::durable_write& wanted,
                            const fork_point& fork) {
  if (!s.durable) return "without a content type; delete it, then create it at /v1/stream/";
  const durable_info& is = *s.durable;
  if (!has_type(s, wanted.content_type)) return "with Content-Type " + is.content_type;
  if (is.expiry != wanted.expiry) return "with another Stream-TTL or Stream-Expires-At";
  if (is.closed != wanted.closes) return is.closed ? "and is closed" : "and is open";
  const bool same_fork =
      wanted.forks_at_end ? is.fork.source_id == fork.source_id : is.fork == fork;
  return same_fork ? "" : "with another Stream-Forked-From or fork offset";
}

// The three judges return nothing if the write is to be stored.

std::optional<append_outcome> judge_creation(const state_tables& state, const stream_row* s,
                                             const proto::command& c) {
  const auto taken = [&](std::string_view why) {
    return append_outcome{.code = errc::already_exists,
                          .detail = fmt::format("stream '{}' {}", c.stream, why)};
  };
  const fork_point fork = stored_fork(state, c.durable->fork);
  if (s != nullptr) {
    const std::string difference = difference_from(*s, *c.durable, fork);
    return difference.empty() ? append_outcome{.replayed = true}
                              : taken("already exists " + difference);
  }
  if (state.streams.forks().is_held(c.stream))
    return taken("was deleted; delete its forks to use the name again");
  if (auto refused = state.streams.refuse(c.subject, 1, state.streams.name_count())) return refused;
  if (fork.source_id == 0) return std::nullopt;
  const stream_row* const source = state.streams.find(fork.source_id);
  if (source == nullptr)
    return append_outcome{.code = errc::not_found, .detail = "the source of the fork was deleted"};
  if (!has_type(*source, c.durable->content_type))
    return wrong_type(*source, c.durable->content_type);
  return std::nullopt;
}

// Unlike Cairn's own producers, these start at 0, and the number alone makes a duplicate.
std::optional<append_outcome> judge_durable_producer(const state_tables& state, const stream_row& s,
                                                     const proto::command& c) {
  const proto::append_identity& who = *c.identity;
  const auto last = state.identities.last_of_producer(c, s.id);
  if (last && who.epoch == last->epoch && who.seq <= last->seq)
    return append_outcome{.replayed = true};
  if (who.seq != 0 && (!last || who.epoch > last->epoch)) {
    return append_outcome{
        .code = last ? errc::invalid_argument : errc::sequence_gap,
        .detail =
            fmt::format("Producer-Seq is {}, but a new producer or epoch starts at 0", who.seq)};
  }
  return state.identities.judge({&c, 1}, s.id);
}

// Check for the node's own retry first, then in the protocol's order: closed, content type,
// producer, Stream-Seq.
std::optional<append_outcome> judge_durable_append(const state_tables& state, const stream_row* s,
                                                   const proto::command& c) {
  if (s == nullptr) return missing_durable(state, c.stream);
  const bool producer = c.identity && c.identity->producer;
  if (c.identity && !producer) {
    if (auto known = state.identities.judge({&c, 1}, s->id)) return known;
    // The first attempt went to an earlier stream of this name.
    if (state.identities.knows_key(c)) return missing_durable(state, c.stream);
  }
  if (s->durable && s->durable->closed) {
    const bool repeats = producer ? c.identity == s->durable->closed_by : c.body().count == 0;
    return repeats ? append_outcome{.replayed = true} : already_closed(*s);
  }
  if (!s->durable || (c.body().count > 0 && !has_type(*s, c.durable->content_type)))
    return wrong_type(*s, c.durable->content_type);
  if (auto known = producer ? judge_durable_producer(state, *s, c) : std::nullopt) return known;
  if (c.durable->seq.empty() || c.durable->seq > s->durable->last_seq) return std::nullopt;
  return append_outcome{
      .code = errc::stream_seq_conflict,
      .detail = fmt::format("Stream-Seq '{}' must sort after '{}' as text; pad numbers with zeros",
                            c.durable->seq, s->durable->last_seq)};
}

const stream_row& create_durable(state_tables& state, const proto::command& c) {
  const proto::durable_write& wanted = *c.durable;
  stream_row& s = create_stream(state, c.stream, state.defaults.of(c.stream), c.subject);
  s.durable = std::make_unique<stream_row::protocol>(durable_info{
      std::string(wanted.content_type), wanted.expiry, stored_fork(state, wanted.fork)});
  if (wanted.expiry != stream_expiry{} || wanted.first_offset != 0) {
    s.ensure_limits().floor.offset = s.next_offset = wanted.first_offset;
    state.streams.expiries().follow(s);
  }
  state.streams.forks().add(s.durable->fork.source_id);
  return s;
}

append_outcome store_durable(state_tables& state, const write_step& at) {
  proto::command& c = at.write[0];
  c.may_create = true;
  append_outcome outcome = check_append(state, at);
  if (outcome.code != errc::none) return outcome;
  if (c.durable->creates) at.targets[0] = &create_durable(state, c);
  stream_row& s = state.streams.edit(*at.targets[0]);
  outcome.offset = record_offset(s.next_offset);
  outcome.timestamp_ms = s.durable->used_ms = at.entry.timestamp_ms;
  outcome.term = at.entry.term;
  outcome.index = at.entry.index;
  outcome.position = record_offset(at.position);
  if (c.body().count > 0) {
    store_records(state, s, c, at.position, at);
  } else {
    at.wake(s.name);
  }
  if (!c.durable->seq.empty()) s.durable->last_seq = c.durable->seq;
  state.streams.measure(s);
  s.durable->closed = c.durable->closes;
  if (c.durable->closes) ++state.revisions;
  if (c.durable->closes && c.identity && c.identity->producer) s.durable->closed_by = c.identity;
  if (c.identity) state.identities.remember(at.write, s.id, outcome);
  return outcome;
}

append_outcome with_durable_facts(const state_tables& state, const stream_row* s,
                                  const proto::command& c, append_outcome outcome) {
  if (s == nullptr || !s->durable) return outcome;
  durable_outcome& now = outcome.durable;
  now.end = outcome.count > 0 ? outcome.offset.value() + outcome.count : s->next_offset;
  now.generation = s->durable->fork.generation_at(now.end, s->id);
  now.closed = s->durable->closed && now.end == s->next_offset;
  if (const auto last = state.identities.last_of_producer(c, s->id)) {
    now.epoch = last->epoch;
    now.seq = last->seq;
  }
  return outcome;
}

}  // namespace

append_outcome missing_durable(const state_tables& state, std::string_view name) {
  if (!state.streams.forks().is_held(name)) return missing_stream(name);
  return {.code = errc::stream_deleted,
          .detail = fmt::format("stream '{}' was deleted, and still has forks", name)};
}

std::optional<append_outcome> judge_durable(const state_tables& state, const stream_row* s,
                                            const proto::command& c) {
  if (auto missed = c.only_if.any() ? missed_on_stream(state, s, c) : std::nullopt) return missed;
  auto known = c.durable->creates ? judge_creation(state, s, c) : judge_durable_append(state, s, c);
  if (!known) return std::nullopt;
  return with_durable_facts(state, s, c, *std::move(known));
}

append_outcome write_durable(state_tables& state, const write_step& at) {
  if (auto known = judge_durable(state, at.targets[0], at.write[0])) return *std::move(known);
  append_outcome outcome = store_durable(state, at);  // it may set the target
  return with_durable_facts(state, at.targets[0], at.write[0], std::move(outcome));
}

}  // namespace cairn::actors
