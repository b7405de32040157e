#include "actors/state/kafka/transaction_rules.hpp"

namespace cairn::actors {
namespace {

using stored_transaction = transaction_table::transaction;

v1::TransactionError judge_sender(const stored_transaction* t, std::int64_t producer_id,
                                  std::int64_t epoch) {
  if (t == nullptr || t->row.producer_id() != producer_id) return v1::TXN_UNKNOWN_PRODUCER;
  const bool is_current = epoch == t->row.epoch() && epoch <= proto::k_transaction_epoch_max;
  return is_current ? v1::TXN_OK : v1::TXN_FENCED;
}

/// True if applying the command would end an open transaction.
bool ends_transaction(const v1::TransactionCommand& c, const stored_transaction* t) {
  if (t == nullptr || !t->is_open()) return false;
  if (c.has_abort())
    return !c.abort().has_since_position() || c.abort().since_position() == t->row.since_position();
  const bool is_current = judge_sender(t, c.producer_id(), c.epoch()) == v1::TXN_OK;
  if (!c.has_init()) return c.has_end() && is_current;
  return proto::is_transaction_timeout(c.init().timeout_ms()) && (is_current || c.epoch() < 0);
}

/// One command while it is applied.
class transaction_step {
public:
  transaction_step(const stream_table& streams, transaction_table& table,
                   const v1::TransactionCommand& c, std::uint64_t position, transaction_result& out)
      : streams_(streams),
        table_(table),
        c_(c),
        position_(position),
        out_(out),
        known_(table_.find(c.id())),
        row_(known_ != nullptr ? known_->row : v1::TransactionRow()) {}

  v1::TransactionError apply(subject_id who) {
    // Writes are forwarded and retried, so an old End could reach the next transaction.
    if (c_.term() != 0 && c_.term() != streams_.applied().entry.term.value())
      return v1::TXN_NOT_COORDINATOR;
    if (c_.has_init()) return init(who);
    if (c_.has_abort()) return abort();
    if (c_.has_forget()) return forget();
    if (const auto refused = judge_sender(known_, c_.producer_id(), c_.epoch())) return refused;
    if (c_.has_add()) return add();
    if (c_.has_offsets()) return check_offsets();
    if (!c_.has_end()) return v1::TXN_INVALID_REQUEST;
    const auto wanted = c_.end().commits() ? v1::TXN_COMMITTED : v1::TXN_ABORTED;
    if (known_->is_open()) become(wanted);
    return row_.state() == wanted ? v1::TXN_OK : v1::TXN_INVALID_STATE;
  }

private:
  /// Ends what is open, and stores row_.
  void become(v1::TransactionState next) {
    if (known_ != nullptr) {
      out_.owner = known_->row.owner();
      out_.settled = table_.settle(*known_, next == v1::TXN_COMMITTED);
    }
    row_.set_state(next);
    row_.set_since_ms(streams_.applied().timestamp_ms);
    row_.set_since_position(position_);
    table_.put(row_);
  }

  v1::TransactionError init(subject_id who) {
    if (!proto::is_transaction_id(c_.id())) return v1::TXN_INVALID_REQUEST;
    if (!proto::is_transaction_timeout(c_.init().timeout_ms())) return v1::TXN_INVALID_TIMEOUT;
    if (known_ == nullptr || c_.epoch() < 0 ||
        judge_sender(known_, c_.producer_id(), c_.epoch()) == v1::TXN_OK) {
      const bool is_fresh = known_ == nullptr || row_.epoch() >= proto::k_transaction_epoch_max;
      if (is_fresh) row_.set_producer_id(c_.init().fresh_producer_id());
      row_.set_epoch(is_fresh ? 0 : row_.epoch() + 1);
      row_.set_previous_producer_id(c_.producer_id());
      row_.set_previous_epoch(std::max(c_.epoch(), -1));
      row_.set_id(c_.id());
      row_.set_timeout_ms(c_.init().timeout_ms());
      row_.set_owner(who);
      become(v1::TXN_EMPTY);
    } else if (c_.producer_id() != row_.previous_producer_id() ||
               c_.epoch() != row_.previous_epoch()) {
      // Also with another producer id: clients react to TXN_UNKNOWN_PRODUCER with this very call.
      return v1::TXN_FENCED;
    }
    out_.answer.set_producer_id(row_.producer_id());
    out_.answer.set_epoch(row_.epoch());
    return v1::TXN_OK;
  }

  v1::TransactionError abort() {
    if (ends_transaction(c_, known_)) {
      row_.set_epoch(row_.epoch() + 1);
      row_.set_previous_epoch(-1);
      become(v1::TXN_ABORTED);
      return v1::TXN_OK;
    }
    out_.outcome = {.code = errc::not_found,
                    .detail = fmt::format("'{}' has no such open transaction; it may have ended",
                                          proto::cursor_of_group(c_.id()))};
    return v1::TXN_INVALID_STATE;
  }

  v1::TransactionError forget() {
    if (known_ != nullptr && !known_->is_open() &&
        row_.since_position() == c_.forget().since_position())
      table_.forget(*known_);
    return v1::TXN_OK;
  }

  v1::TransactionError unavailable(std::string why) {
    out_.answer.Clear();
    out_.answer.set_detail(std::move(why));
    return v1::TXN_UNAVAILABLE;
  }

  v1::TransactionError add() {
    std::set<std::pair<std::uint64_t, std::string_view>> wanted;
    if (c_.add().has_group()) {
      if (!proto::is_group_id(c_.add().group())) {
        out_.answer.mutable_offsets()->set_error(v1::GROUP_INVALID_ID);
        return v1::TXN_OK;
      }
      wanted.emplace(0, c_.add().group());
    }
    bool fails = false;
    for (const std::string& name : c_.add().streams()) {
      const auto* const s = streams_.find(name);
      if (s == nullptr) {
        out_.answer.add_streams(v1::TXN_UNKNOWN_TOPIC);
      } else if (s->importing) {
        return unavailable(fmt::format("stream '{}' is being restored", name));
      } else if (s->durable) {
        out_.answer.add_streams(v1::TXN_INVALID_REQUEST);
        out_.answer.set_detail(
            fmt::format("stream '{}' belongs to Durable Streams, which has no transactions", name));
      } else {
        out_.answer.add_streams(v1::TXN_NOT_ATTEMPTED);
        wanted.emplace(s->id, std::string_view());
        continue;
      }
      fails = true;
    }
    if (fails) return v1::TXN_NOT_ATTEMPTED;
    out_.answer.clear_streams();
    std::erase_if(wanted, [this](const auto& key) { return known_->parts.contains(key); });
    if (wanted.empty()) return v1::TXN_OK;
    if (auto why = table_.refuse(
            *known_, wanted.size() * transaction_table::k_part_bytes + c_.add().group().size()))
      return unavailable(*std::move(why));
    if (!known_->is_open()) become(v1::TXN_OPEN);
    for (const auto& [stream_id, group] : wanted) {
      v1::TransactionPartRow part;
      part.set_stream_id(stream_id);
      part.set_group(std::string(group));
      table_.put_part(*known_, std::move(part));
    }
    return v1::TXN_OK;
  }

  v1::TransactionError check_offsets() {
    const std::string& group = c_.offsets().group();
    if (c_.offsets().only_removes()) return v1::TXN_INVALID_REQUEST;
    if (known_->find(0, group) == nullptr) return v1::TXN_INVALID_STATE;
    std::uint64_t bytes = 0;
    for (const auto& one : c_.offsets().offsets())
      bytes += transaction_table::k_part_bytes + group.size() + one.text().size();
    auto why = table_.refuse(*known_, bytes);
    return why ? unavailable(*std::move(why)) : v1::TXN_OK;
  }

  const stream_table& streams_;
  transaction_table& table_;
  const v1::TransactionCommand& c_;
  std::uint64_t position_;
  transaction_result& out_;
  const stored_transaction* known_;  // null: the id is new
  v1::TransactionRow row_;
};

}  // namespace

transaction_result apply_transaction_rules(const stream_table& streams, transaction_table& table,
                                           const v1::TransactionCommand& c, std::uint64_t position,
                                           subject_id who) {
  transaction_result out;
  out.answer.set_error(transaction_step(streams, table, c, position, out).apply(who));
  return out;
}

std::optional<append_outcome> refuse_in_transaction(const stream_table& streams,
                                                    const transaction_table& table,
                                                    const proto::command& batch) {
  const auto* const s = streams.find(batch.stream);
  if (s == nullptr) {
    return append_outcome{.code = errc::not_found,
                          .detail = fmt::format("stream '{}' does not exist", batch.stream)};
  }
  const auto* const t = table.find(batch.transaction);
  const std::uint64_t epoch = batch.identity.value_or(proto::append_identity{}).epoch;
  const auto judged = judge_sender(t, batch.producer_id, static_cast<std::int64_t>(epoch));
  if (judged == v1::TXN_UNKNOWN_PRODUCER) {
    return append_outcome{.code = errc::transaction_unknown,
                          .detail = "the transactional id is unknown, or has another producer id"};
  }
  if (judged == v1::TXN_FENCED) {
    return append_outcome{
        .code = errc::producer_fenced,
        .detail = "the transaction has timed out or was aborted, or a newer producer has its id"};
  }
  if (t->find(s->id) != nullptr) return std::nullopt;
  return append_outcome{.code = errc::transaction_not_open,
                        .detail = "the partition is not in an open transaction; add it first"};
}

// An end lets readers and rounds go on, and cannot be repeated: nothing begins on a full disk.
room_use use_of_transaction(const transaction_table& table, std::string_view body) {
  const auto c = parse_command<v1::TransactionCommand>(body);
  const auto* const t = table.find(c.id());
  if (ends_transaction(c, t)) return room_use::frees;
  const bool is_needed = c.has_end() || c.has_abort() || (t != nullptr && t->is_open());
  return is_needed ? room_use::minor : room_use::ordinary;
}

}  // namespace cairn::actors
