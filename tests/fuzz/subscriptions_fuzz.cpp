// Consumer commands, right and wrong, between changes of their streams. Applying them never fails,
// and a state that is loaded from its checkpoints stays equal to one that was never saved.
//
// A lease id or a position is hard to guess, so the input is a list of choices, one byte each. It
// can also give a command or a checkpoint row as raw bytes.
#include "actors/state/stream_state.hpp"
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/subscriptions/log_access.hpp"

namespace subscriptions_fuzzer {

using namespace cairn;

class session {
public:
  explicit session(std::string_view input) : rest_(input) {
    apply({log_index(1), term_id(1), raft::entry_kind::control, 0, 0, record_offset(0), 0,
           actors::encode_control({{}, 0, proto::k_cluster_version_max})});
  }

  void run() {
    while (!rest_.empty())
      step();
    reload();
  }

private:
  std::uint64_t below(std::uint64_t limit) {
    if (rest_.empty()) return 0;
    const auto byte = static_cast<unsigned char>(rest_.front());
    rest_.remove_prefix(1);
    return byte % limit;
  }
  /// Mostly `right`.
  std::uint64_t about(std::uint64_t right) {
    const std::array<std::uint64_t, 5> wrong{0, right - 1, right + 1, right + 7, UINT64_MAX};
    const std::uint64_t choice = below(32);
    return choice < wrong.size() ? wrong.at(choice) : right;
  }
  std::string_view bytes() {
    const std::uint64_t wanted = below(256);
    const std::string_view taken = rest_.substr(0, wanted);
    rest_.remove_prefix(taken.size());
    return taken;
  }
  const char* stream() { return std::array{"s", "s/1", "s/2", "t"}.at(below(4)); }

  void step() {
    namespace op = proto::op;
    const std::uint64_t choice = below(32);
    if (choice >= 10) {
      const std::string body = command(choice).SerializeAsString();
      if (choice < 29) return write({.what = op::consumer{body}, .subject = below(2)});
      return write({.stream = stream(), .what = op::append{as_byte_span(body), 1}, .acks = body});
    }
    if (choice == 0) return reload();
    if (choice == 1) return write({.what = op::consumer{bytes()}});
    if (choice == 2) return load_with_raw_row();
    proto::command c{.stream = stream()};
    c.what = op::append{as_byte_span(std::string_view("8 bytes.")),
                        static_cast<std::uint32_t>(1 + below(8))};
    if (choice == 3) c.what = below(2) == 0 ? proto::operation(op::remove{}) : op::trim{below(16)};
    if (choice == 4) c.what = op::configure{{std::nullopt, std::nullopt, below(8)}};
    write(c);
  }

  v1::ConsumerCommand command(std::uint64_t choice) {
    v1::ConsumerCommand c = proto::command_for({below(4) == 0 ? "b" : "a"});
    const actors::subscription* const s = plain_.subscriptions().find({c.name()});
    if (s == nullptr) {
      v1::SubscriptionSettings& settings = *c.mutable_create()->mutable_settings() = changeable();
      below(4) == 0 ? settings.set_stream(stream()) : settings.set_prefix(stream());
      settings.set_from(static_cast<v1::SubscriptionSettings::Start>(below(2)));
      settings.set_order(static_cast<v1::SubscriptionSettings::Order>(below(2)));
      if (choice % 4 == 0) settings.set_due_header("due");
    } else if (choice == 10) {
      *c.mutable_change()->mutable_settings() = changeable();
      if (below(4) == 0) c.mutable_remove();
    } else if (choice == 11) {
      c.mutable_counted()->set_correction(static_cast<std::int64_t>(about(0)));
      c.mutable_counted()->set_first_position(about(s->position()));
      c.mutable_counted()->set_seeks(about(s->seeks()));
      if (below(2) == 0) *c.mutable_seek() = start();
      if (c.has_seek()) *c.mutable_plan() = plan(*s);
    } else if (choice == 12) {
      c.mutable_cursor()->mutable_change()->set_position(about(1));
      if (below(2) == 0) c.mutable_cursor()->clear_change();
    } else if (choice == 13) {
      c.mutable_resume()->set_skip(below(2) == 0);
      if (below(2) == 0) c.mutable_resume()->set_stream(stream());
      if (below(2) == 0) *c.mutable_redrive() = redrive();
    } else if (choice < 16) {
      c.mutable_tick()->set_ends_leases(below(2) == 0);
    } else if (choice < 20) {
      *c.mutable_advance() = advance(*s);
    } else if (choice < 24) {
      c.mutable_lease()->set_leases(static_cast<std::uint32_t>(about(2) % 64));
      c.mutable_lease()->set_records(static_cast<std::uint32_t>(about(1 + below(4))));
      c.mutable_lease()->set_worker(choice == 20 ? "" : "w");
      for (std::uint64_t left = choice == 23 ? below(3) : 0; left > 0; --left) {
        v1::RangeStart& start = *c.mutable_lease()->add_only();
        start.set_row(about(below(8)));
        start.set_offset(about(below(8)));
      }
    } else {
      c.mutable_acknowledge()->set_unseen(choice % 2 == 0);
      if (choice == 27) c.mutable_acknowledge()->add_due_ms(about(5000));
      c.mutable_acknowledge()->set_expired(below(16) == 0);
      for (std::uint64_t left = 1 + below(3); left > 0 && !grants_.empty(); --left)
        *c.mutable_acknowledge()->add_acks() = ack();
      if (choice == 25) *c.mutable_acknowledge()->add_gaps() = gaps();
    }
    return c;
  }

  v1::SubscriptionSettings changeable() {
    v1::SubscriptionSettings settings;
    settings.set_lease_ms(1000);
    settings.set_max_attempts(about(2));
    settings.set_retry_ms(about(100));
    settings.set_dead_letter(below(2) == 0 ? "t" : "");
    return settings;
  }

  v1::Advance advance(const actors::subscription& s) {
    v1::Advance by;
    by.set_from(about(s.position()));
    by.set_seeks(s.seeks());
    by.set_to(about(s.position() + below(16)));
    for (std::uint64_t left = 1 + below(3); left > 0; --left) {
      const auto* const of = plain_.find(stream());
      if (of == nullptr) continue;
      const std::uint64_t count = std::min(of->next_offset, 1 + below(8));
      v1::Advance::Records& records = *by.add_records();
      records.set_stream_id(about(of->id));
      records.set_offset(about(of->next_offset - count));
      records.set_count(about(count));
      records.set_time_ms(about(1));
    }
    return by;
  }

  v1::SeekPlan plan(const actors::subscription& s) {
    v1::SeekPlan made;
    made.set_seeks(about(s.seeks()));
    made.set_redrives(s.saved().redrives());
    made.set_goes_back(below(2) == 0);
    made.set_in_ranges(about(s.ranges().records()));
    if (const auto* const of = plain_.find(stream())) {
      v1::SeekPlan::Cut& cut = *made.add_cuts();
      cut.set_stream_id(of->id);
      cut.set_offset(about(below(8)));
    }
    return made;
  }

  v1::SeekOptions start() {
    v1::SeekOptions to;
    if (below(2) == 0) to.set_from_position(about(below(32)));
    if (below(2) == 0) to.set_from_time_ms(static_cast<std::int64_t>(about(below(256))));
    return to;
  }

  v1::ConsumerCommand::Redrive redrive() {
    v1::ConsumerCommand::Redrive found;
    found.set_stream_id(below(6));
    found.set_to(about(below(16)));
    for (std::uint64_t left = below(4); left > 0; --left) {
      v1::ConsumerCommand::Redrive::Letter& letter = *found.add_letters();
      letter.set_offset(about(below(8)));
      letter.mutable_original()->set_stream_id(below(6));
      letter.mutable_original()->set_offset(about(below(8)));
    }
    return found;
  }

  v1::StreamGaps gaps() {
    v1::StreamGaps found;
    found.set_stream_id(below(6));
    for (std::uint64_t left = below(8); left > 0; --left)
      found.add_steps(about(below(3)));
    return found;
  }

  v1::Ack ack() {
    const v1::Grant& grant = grants_.at(grants_.size() - 1 - below(4) % grants_.size());
    const std::uint64_t end = about(grant.offset() + grant.count());
    v1::Ack ack;
    ack.set_lease(proto::lease_id{grant.row(), grant.lease(), end, about(1)}.text());
    ack.set_action(static_cast<v1::Ack::Action>(below(6)));  // one is unknown
    if (below(2) == 0) ack.set_next_offset(about(grant.offset() + below(2)));
    if (below(4) == 0) ack.set_delay_ms(about(10));
    if (below(4) == 0) ack.set_lease_ms(about(10));
    return ack;
  }

  void write(const proto::command& c) {
    const append_item item = proto::encode_write({&c, 1});
    const actors::applied_point at = plain_.applied();
    apply({at.entry.index.next(), term_id(1), raft::entry_kind::data, 0, item.record_count,
           at.next_position, at.timestamp_ms + static_cast<unix_ms>(below(256)), item.payload});
  }

  void apply(const raft::entry& e) {
    actors::applied_entry first;
    actors::applied_entry second;
    CAIRN_CHECK(plain_.apply(e, first).ok() && loaded_->apply(e, second).ok(), "not applied");
    if (first.outcomes.empty()) return;
    CAIRN_CHECK(first.outcomes[0].code == second.outcomes[0].code &&
                    first.outcomes[0].answer == second.outcomes[0].answer,
                "a loaded state gives entry {} another outcome", e.index.value());
    const v1::ConsumerAnswer answer = actors::answer_of(first.outcomes[0]);
    grants_.insert(grants_.end(), answer.leases().begin(), answer.leases().end());
    grants_.insert(grants_.end(), answer.dying().begin(), answer.dying().end());
  }

  /// Null: a row is refused.
  static std::unique_ptr<actors::stream_state> load(std::string_view rows) {
    auto state = std::make_unique<actors::stream_state>();
    std::set<std::uint64_t> seen;
    for (varint_reader from(rows); !from.empty();) {
      const std::uint64_t key = from.number();
      const std::string_view value = from.text();
      if (seen.insert(key).second && !value.empty() && !state->restore(key, value)) return nullptr;
    }
    if (!state->finish_restore()) return nullptr;
    return state;
  }

  void reload() {
    for (const std::string& block : loaded_->take_changes(false).blocks)
      rows_.insert(0, block);
    loaded_ = load(rows_);
    CAIRN_CHECK(loaded_ && loaded_->take_changes(true).blocks == plain_.take_changes(true).blocks,
                "the state differs from its checkpoints");
  }

  // A state that has loaded can be described and saved, and loads again.
  void load_with_raw_row() {
    reload();
    const auto subkind = static_cast<actors::row_subkind>(
        static_cast<std::uint64_t>(actors::row_subkind::subscription) + below(4));
    const actors::subscription* const s = plain_.subscriptions().find({"a"});
    const std::uint64_t number = below(8);
    v1::RangeRow owner;
    owner.set_subscription(s != nullptr && subkind == actors::row_subkind::range ? s->id : 0);
    actors::state_rows raw;
    raw.add(subkind, number, owner.SerializeAsString() + std::string(bytes()));
    const auto state = load(raw.blocks.at(0) + rows_);
    if (!state) return;
    for (const auto& [name, one] : state->subscriptions().all())
      static_cast<void>(one->describe(0));
    static_cast<void>(state->subscriptions().find_tasks(1000, {}));
    std::string saved;
    for (const std::string& block : state->take_changes(true).blocks)
      saved += block;
    CAIRN_CHECK(load(saved) != nullptr, "a saved state does not load");
  }

  std::string_view rest_;
  actors::stream_state plain_;
  std::unique_ptr<actors::stream_state> loaded_ = std::make_unique<actors::stream_state>();
  std::string rows_;  // of all checkpoints, newest first
  std::vector<v1::Grant> grants_;
};

extern "C" int subscriptions_fuzz(const std::uint8_t* data, std::size_t size) {
  session({reinterpret_cast<const char*>(data), std::min<std::size_t>(size, 4096)}).run();
  return 0;
}

}  // namespace subscriptions_fuzzer
