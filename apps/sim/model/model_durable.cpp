// The rules of Durable Streams in the model.
#include "apps/sim/model/model.hpp"
#include "apps/sim/model/records.hpp"

namespace cairn::sim {

bool model::is_held(std::string_view name) const {
  if (ids_.contains(std::string(name))) return false;
  for (const auto& [fork, id] : ids_) {
    for (const stream* s = find(id); s != nullptr; s = find(s->durable.fork.source_id)) {
      if (s->name == name) return true;
    }
  }
  return false;
}

bool model::may_create(const proto::command& c) const {
  if (!c.durable || !c.durable->creates || is_held(c.stream)) return false;
  const std::uint64_t source = c.durable->fork.source_id;
  return source == 0 || std::ranges::any_of(ids_, [&](const auto& one) {
           return one.second == source &&
                  find(source)->durable.content_type == c.durable->content_type;
         });
}

bool model::may_append(const stream& s, const proto::command& c) const {
  const auto asked =
      c.durable.value_or(proto::durable_write{.content_type = "application/octet-stream"});
  if (asked.creates || s.durable.closed) return false;
  if (c.body().count > 0 && asked.content_type != s.durable.content_type) return false;
  if (!asked.seq.empty() && asked.seq <= s.last_seq) return false;
  const auto& who = c.identity;
  if (!who) return true;
  if (!who->producer) return !keys_.contains(who->hash);
  if (!s.producer || who->epoch > s.producer->epoch) return who->seq == 0;
  return who->epoch == s.producer->epoch && who->seq == s.producer->seq + 1;
}

// Our TTLs are short, so each election starts them again, and the grace period is a second.
bool model::has_expired(const stream& s, unix_ms at_ms) const {
  const stream_expiry& expiry = s.durable.expiry;
  if (!expiry.ttl_s) return expiry.at_ms != 0 && at_ms >= expiry.at_ms;
  return at_ms - std::max(s.active_ms, term_start_ms_) >=
         static_cast<unix_ms>(*expiry.ttl_s + 1) * 1000;
}

void model::apply_durable(const proto::command& c, std::uint64_t position, unix_ms time_ms) {
  const auto* const due = c.as<proto::op::expire>();
  const std::string name(c.stream);
  const bool creates = !ids_.contains(name);
  if (c.stripped() || (creates && !may_create(c))) return;
  stream& s = open(name, time_ms);
  if (creates) {
    s.name = name;
    s.durable = {std::string(c.durable->content_type), c.durable->expiry, c.durable->fork};
  }
  if (c.is<proto::op::renew>()) s.active_ms = time_ms;
  if (c.is<proto::op::remove>() ||
      (due != nullptr && has_expired(s, static_cast<unix_ms>(due->time_ms)))) {
    s.lowest = s.records.size();
    ids_.erase(name);
  }
  if (!c.is<proto::op::append>() || (!creates && !may_append(s, c))) return;
  for (const std::uint64_t value : decode_records(c.body().records))
    s.records.push_back({name, s.records.size(), position++, value, time_ms});
  s.active_ms = time_ms;
  if (!c.durable) return;
  s.durable.closed = c.durable->closes;
  if (!c.durable->seq.empty()) s.last_seq = c.durable->seq;
  if (c.identity && c.identity->producer) s.producer = c.identity;
  if (c.identity && !c.identity->producer) keys_.insert(c.identity->hash);
}

}  // namespace cairn::sim
