// Reads dead letters and finds their original records, because applying a redrive can do neither.
#include "actors/state/subscriptions/subscription_table.hpp"
#include "actors/streams/read/run_search.hpp"
#include "proto/record_walk.hpp"

#include <charconv>

namespace cairn::actors {
namespace {

/// One search reads no more, so that it does not keep a reader's thread for long.
constexpr std::uint64_t k_letters_bytes_max = 256 * k_mib_bytes;

/// What a dead letter's headers say. Anyone who may append to its stream can have written them.
struct letter_origin {
  std::string_view subscription;
  std::string_view stream;
  std::optional<std::uint64_t> offset;

  explicit letter_origin(const proto::record_view& letter) {
    for (const proto::header_view& header : letter.headers) {
      const std::string_view text = as_text(header.value);
      if (header.name == "dead-subscription") subscription = text;
      if (header.name == "dead-stream") stream = text;
      if (header.name != "dead-offset") continue;
      const char* const last = text.data() + text.size();
      const auto [rest, failure] = std::from_chars(text.data(), last, offset.emplace());
      if (failure != std::errc{} || rest != last) offset.reset();
    }
  }
};

/// Invariant: found_ has all letters of the subscription in its offsets [from, to).
class redrive_search : run_search {
public:
  redrive_search(const read_source& source, const redrive_query& query, read_outcome& out)
      : run_search(source.disk, out), streams_(source.streams), query_(query) {}

  status answer(const read_source& letters) {
    status done = streams_.with_state(
        [this](const stream_state& state, const auto&) { return begin(state); });
    while (done && found_.to() < end_ && records_ < query_.limit && bytes_ < k_letters_bytes_max) {
      const read_page page{record_offset(found_.to()),
                           query_.limit - static_cast<std::uint32_t>(records_)};
      done = take_page(letters.read({records_query{
          .stream = query_.dead_letter, .page = page, .stored_id = found_.stream_id()}}));
    }
    // A pack that cannot be read must not hide the letters before it.
    if (!done && (records_ == 0 || (done.code() != errc::unavailable && !out_.lost))) return done;
    out_.lost = false;
    const auto reply = std::make_shared<v1::ConsumerReply>();
    *reply->mutable_redrive() = std::move(found_);
    out_.reply = consumers_reply{reply};
    return {};
  }

private:
  status begin(const stream_state& state) {
    const subscription* const s = state.subscriptions().find(query_.of);
    if (s == nullptr) return missing_subscription(query_.of);
    settings_ = s->settings();
    const stream_state::stream* const dead = state.find(query_.dead_letter);
    if (dead == nullptr) return {};
    for (const cursor_info& cursor : state.cursors(*dead, proto::redrive_cursor_of(s->name())))
      found_.set_from(cursor.offset.value());
    found_.set_to(found_.from());
    found_.set_stream_id(dead->id);
    end_ = state.stable_offset(*dead);
    return {};
  }

  status take_page(const read_outcome& got) {
    const std::uint64_t before = found_.to();
    if (got.code == errc::offset_trimmed || got.code == errc::stream_deleted) {
      found_.set_to(got.code == errc::offset_trimmed ? got.bounds.lowest.value() : end_);
    } else if (got.code != errc::none) {
      out_.pack = got.pack;
      out_.last_position = got.last_position;
      out_.lost = got.lost;
      return error{got.code, got.detail};
    }
    bytes_ += payload_bytes(got.reply);
    const auto& page = got.as<records_reply>();
    proto::record_walk walk(page.frames, record_offset(found_.to()));
    for (proto::record_view letter; records_ < query_.limit && walk.next(letter); ++records_) {
      if (auto taken = take_letter(letter_origin(letter), walk); !taken) return taken;
      found_.set_to(walk.next_offset().value());
    }
    if (got.code == errc::none) found_.set_to(proto::place_after(walk, page).value());
    if (found_.to() > before) return {};
    return error{errc::internal, fmt::format("the dead letter at offset {} is malformed", before)};
  }

  status take_letter(const letter_origin& origin, const proto::record_walk& at) {
    const record_frame& frame = at.frame();
    if (origin.subscription != query_.of.name || origin.stream.empty() || !origin.offset ||
        !proto::selects(settings_, origin.stream))
      return {};
    const stream_view s = view_of(streams_, origin.stream);
    storage::run_floor from = s.floor;
    from.offset = std::max(from.offset, *origin.offset);
    // A letter has no stream id. A stream that is newer than the letter only has the same name.
    const bool may_exist = s.id != 0 && s.info.created_ms <= frame.timestamp_ms &&
                           from.offset == *origin.offset &&
                           from.offset < s.info.stable_offset.value();
    if (may_exist) {
      if (const auto first = find_first(s, from); !first) return first.error();
    }
    v1::ConsumerCommand::Redrive::Letter& letter = *found_.add_letters();
    letter.set_offset(at.offset().value());
    if (!may_exist || runs_.empty() || runs_[0].is_gap() || runs_[0].offset > from.offset)
      return {};
    const storage::run& r = runs_[0];
    if (s.info.created_ms == frame.timestamp_ms && r.position > frame.position.value()) return {};
    letter.set_position(r.position + from.offset - r.offset);
    v1::QuotedRecord& original = *letter.mutable_original();
    original.set_stream_id(s.id);
    original.set_offset(from.offset);
    original.set_time_ms(r.time_ms);
    original.set_position(r.position);
    original.set_last_byte(r.append_end_bytes() - 1);
    return {};
  }

  const applied_streams& streams_;
  const redrive_query& query_;
  v1::SubscriptionSettings settings_;
  v1::ConsumerCommand::Redrive found_;
  std::uint64_t end_ = 0;  // of the dead-letter stream
};

}  // namespace

status answer_query(const read_source& source, const redrive_query& query, read_outcome& out) {
  return redrive_search(source, query, out)
      .answer({source.streams, source.log, std::max(source.disk, disk_use::records)});
}

}  // namespace cairn::actors
