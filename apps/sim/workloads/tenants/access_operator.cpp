#include "apps/sim/workloads/tenants/access_operator.hpp"

#include "actors/state/stream_state.hpp"
#include "apps/sim/model/names.hpp"

namespace cairn::sim {
namespace {

std::string token_id_of(std::uint64_t number) {
  return fmt::format("{}{}", k_tenant_mark, number);
}

std::string token_hash_of(const std::string& id) {
  return fmt::format("{:#<{}}", id, proto::k_token_hash_bytes);
}

}  // namespace

void access_operator::draw(swarm& s, dice& d) {
  s.set(opt::access_ms, d.sometimes(3, 200, 1000));
}

void access_operator::start() {
  every(opt::access_ms, [this] { visit([this](node& n) { change(n); }); });
}

v1::AccessCommand access_operator::draw_command(unix_ms now_ms) {
  v1::AccessCommand c;
  const std::uint64_t choice = random_.below(5);
  if (choice == 0) {
    c.set_revoke(token_id_of(last_token_ - random_.below(3)));
  } else if (choice < 3) {
    v1::IssuedToken& token = *c.mutable_issue()->mutable_token();
    token.set_id(token_id_of(++last_token_));
    token.set_subject(token.id());
    token.set_hash(token_hash_of(token.id()));
    token.set_created_ms(now_ms);
    c.mutable_issue()->set_lifetime_ms(1 + random_.below(random_.coin() ? 3000 : 100'000));
  } else {
    v1::PolicyPatch& patch = *c.mutable_patch();
    for (auto i = random_.below(4); i < 8; i += 1 + random_.below(8)) {
      *(random_.coin() ? patch.add_add() : patch.add_remove()) =
          fmt::format("p, {}{}, s/**, read{}", k_tenant_mark, i, i % 3 == 0 ? ", deny" : "");
    }
    if (random_.one_in(3)) patch.set_expected(versions_.back().revision + random_.below(2));
  }
  return c;
}

void access_operator::change(node& n) {
  const std::string body = draw_command(n.disk.now_ms()).SerializeAsString();
  n.consumers->write({.what = proto::op::access{body}}, [this, body](const append_outcome& got) {
    const bool is_applied = got.code == errc::none || got.code == errc::not_found ||
                            got.code == errc::expected_offset_missed;
    if (is_applied && !outcomes_.contains({got.index, body, got.code})) {
      cluster_.fail(fmt::format("a change of access in entry {} has the wrong outcome '{}'",
                                got.index.value(), got.detail));
    }
  });
}

void access_operator::after_commit(const raft::entry& e) {
  std::uint64_t position = e.base_offset.value();
  std::vector<proto::command> write;
  for (byte_span rest = e.payload.span(); e.record_count > 0 && proto::next_write(rest, write);) {
    for (const proto::command& one : write)
      position += one.positions();
    const auto* const sent = write[0].as<proto::op::access>();
    if (sent == nullptr) continue;
    version next = versions_.back();
    const errc code =
        follow(actors::parse_command<v1::AccessCommand>(sent->body), e.timestamp_ms, next);
    outcomes_.emplace(e.index, sent->body, code);
    next.position = position;
    versions_.push_back(std::move(next));
  }
}

errc access_operator::follow(const v1::AccessCommand& c, unix_ms entry_ms, version& to) {
  if (c.has_revoke()) {
    if (to.tokens.erase(c.revoke()) == 0) return errc::not_found;
    ++to.changes;
    counts_.add("access", "tokens revoked");
  } else if (c.has_issue()) {
    const unix_ms now_ms = std::min<unix_ms>(c.issue().token().created_ms(), entry_ms);
    const auto ended = std::erase_if(to.tokens, [&](const auto& t) { return t.second <= now_ms; });
    to.changes += ended;
    counts_.add("access", "expired", ended);
    to.tokens[c.issue().token().id()] = now_ms + static_cast<unix_ms>(c.issue().lifetime_ms());
  } else {
    if (c.patch().has_expected() && c.patch().expected() != to.revision)
      return errc::expected_offset_missed;
    for (const std::string& rule : c.patch().remove())
      to.rules.erase(rule);
    to.rules.insert(c.patch().add().begin(), c.patch().add().end());
    if (to.rules == versions_.back().rules) return errc::none;
    ++to.revision;
    ++to.changes;
    counts_.add("access", "changes of rules");
  }
  return errc::none;
}

void access_operator::opened(node& n) {
  n.store->streams()->watch_access([&told = gatekeepers_[n.id].is_told] { told = true; });
}

void access_operator::stepped(node& n, const raft::core_status& /*before*/) {
  if (n.store->streams()->awaits_access()) return;
  // A copy shows before its manifest is durable. A crash then takes back its records and its rules.
  const actors::streams_summary now = n.store->streams()->summary();
  const bool is_durable = now.applied.entry.index <=
                          std::max(now.saved.entry.index, n.replica->core().log().last_index());
  gatekeeper& seen = gatekeepers_[n.id];
  n.store->streams()->with_state([&](const actors::stream_state& state, const auto&) {
    const std::uint64_t position = state.applied().next_position.value();
    const auto due =
        std::prev(std::ranges::upper_bound(versions_, position, {}, &version::position));
    const auto number = static_cast<std::size_t>(due - versions_.begin());
    if (!seen.is_told && number == seen.version && seen.durable_changes == seen.changes) return;
    const auto fail = [&](std::string_view why) {
      cluster_.fail(fmt::format("at position {}, node {} {}", position, n.id.value(), why));
    };
    const actors::access_table& table = state.tables().access;
    const auto is_rule = [](const auto& got, const std::string& rule) { return got.first == rule; };
    const auto is_token = [](const auto& got, const auto& token) {
      const v1::IssuedToken& t = got.second.saved;
      return got.first == token.first && t.subject() == token.first &&
             t.hash() == token_hash_of(token.first) && t.expires_ms() == token.second;
    };
    if (table.revision() != due->revision ||
        !std::ranges::equal(table.rules(), due->rules, is_rule))
      fail("has other rules than the model");
    if (!std::ranges::equal(table.tokens(), due->tokens, is_token))
      fail("has other tokens than the model");
    if (due->changes < seen.durable_changes) fail("has gone back to older rules or tokens");
    if (due->changes > seen.changes && !seen.is_told) fail("has not told its gatekeeper");
    seen = {false, number, due->changes, is_durable ? due->changes : seen.durable_changes};
  });
}

void access_operator::check_member(node& n) {
  stepped(n, n.status);
  if (n.store->streams()->awaits_access()) n.fail("never decides requests");
}

}  // namespace cairn::sim
