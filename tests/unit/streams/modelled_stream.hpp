// A stored stream with gaps and transactions, for tests of reads.
#pragma once

#include "actors/state/upkeep/compaction_table.hpp"
#include "proto/cairn/v1/transaction.pb.h"
#include "proto/record_walk.hpp"
#include "storage/sim/sim_random.hpp"
#include "tests/unit/streams/tiered_streams.hpp"

#include <set>

namespace cairn::testing::gap_reads_test {

using actors::read_outcome;
using offsets = std::vector<std::uint64_t>;

/// Each key is a letter, and each value names its offset.
inline offsets offsets_of(proto::record_walk walk) {
  offsets all;
  for (proto::record_view record; walk.next(record);) {
    if (walk.is_event()) continue;
    all.push_back(walk.offset().value());
    REQUIRE((record.tombstone || as_text(record.value) == fmt::format("{:300}", all.back())));
  }
  REQUIRE(walk.ok());
  return all;
}

inline offsets offsets_of(const records_reply& page) {
  offsets all = offsets_of(proto::record_walk(page.frames, page.start));
  REQUIRE(all.empty() == page.frames.empty());
  if (!all.empty()) REQUIRE(all[0] == page.first_offset().value());
  return all;
}

inline records_query query_from(std::uint64_t offset, std::uint32_t limit = 100) {
  return {.stream = "s", .page = {record_offset(offset), limit}};
}

/// The compacted stream "s", one transactional producer, and a model of what readers may see.
struct modelled_stream : bucket_test::tiered {
  modelled_stream() {
    settings_change settings;
    settings[number_of_setting(&stream_settings::compact)] = 1;
    settings[number_of_setting(&stream_settings::tombstone_ms)] = 0;
    write({.stream = "s", .what = proto::op::create{settings}});
    v1::TransactionCommand c;
    c.set_epoch(-1);
    c.mutable_init()->set_timeout_ms(900'000);
    c.mutable_init()->set_fresh_producer_id(7);
    send(c);
  }

  void send(v1::TransactionCommand c) {
    c.set_id("t");
    c.set_producer_id(7);
    write({.what = proto::op::transaction{c.SerializeAsString()}});
  }

  /// One run. A capital letter is a tombstone.
  void append(std::string_view letters, bool in_transaction = false) {
    proto::batch_encoder batch;
    for (const char letter : letters) {
      const std::string key(1, key_of(letter));
      const std::string value = letter == key[0] ? fmt::format("{:300}", next) : "";
      batch.append({as_byte_span(value),
                    as_byte_span(key),
                    {},
                    proto::value_kind::text,
                    {},
                    {},
                    value.empty()});
      if (in_transaction) open_offsets.push_back(next);
      live[next++] = letter;
    }
    const proto::encoded_records records = batch.finish();
    proto::command c = append_of(records.payload.text(), "s", records.record_count);
    if (in_transaction) {
      v1::TransactionCommand add;
      add.mutable_add()->add_streams("s");
      send(add);
      proto::append_identity identity = proto::identity_of_producer("7", 0, sequence);
      identity.batch = true;
      c.identity = identity;
      c.transaction = "t";
      c.producer_id = 7;
      sequence += letters.size();
    }
    write(c);
  }

  void end(bool commits) {
    v1::TransactionCommand c;
    c.mutable_end()->set_commits(commits);
    send(c);
    for (const std::uint64_t offset : std::exchange(open_offsets, {})) {
      if (!commits) live.erase(offset);
    }
  }

  /// Readers hide purged tombstones from here on, though the files still have them.
  void begin_round() {
    env.advance_ms(2000);
    write_control();
    const auto body =
        log->streams()->with_state([this](const actors::stream_state& state, const auto&) {
          return state.compaction().begin_command({env.now_ms(), env.now_ms()}, true);
        });
    if (body) write({.what = proto::op::compaction{*body}});
    const std::uint64_t purged = info().purged_offset.value();
    std::erase_if(live, [&](const auto& one) {
      return one.first < purged && one.second != key_of(one.second);
    });
  }

  void finish_round(bool uploads = false) {
    uploads ? run(40) : work(40);
    const std::uint64_t round = log->streams()->with_state(
        [](const actors::stream_state& state, const auto&) { return state.compaction().round(); });
    write({.what = proto::op::compaction{actors::compaction_table::finish_command(round)}});
    std::set<char> later;
    for (std::uint64_t offset = info().compacted_offset.value(); offset-- > 0;) {
      if (live.contains(offset) && !later.insert(key_of(live[offset])).second) live.erase(offset);
    }
  }

  static char key_of(char letter) { return static_cast<char>(letter | 0x20); }
  [[nodiscard]] std::uint64_t stable() const {
    return open_offsets.empty() ? next : open_offsets[0];
  }
  [[nodiscard]] stream_info info() const {
    return ask({stream_query{"s"}}).as<stream_reply>().info;
  }
  [[nodiscard]] offsets live_in(std::uint64_t from, std::uint64_t to) const {
    offsets all;
    for (auto it = live.lower_bound(from); it != live.end() && it->first < to; ++it)
      all.push_back(it->first);
    return all;
  }

  /// In two parts, as with a SegmentActor.
  [[nodiscard]] read_outcome ask_cold(const read_request& request) const {
    const actors::stream_reader reader(log->streams(), log->reader());
    read_outcome got = reader.find(request);
    if (got.unread) actors::add_records(got, reader.fetch(got.unread->read));
    return got.pack ? ask(request) : got;
  }

  void check_page(const records_query& query, const read_outcome& got) const {
    REQUIRE_MESSAGE(got.code == errc::none, got.detail);
    const auto& reply = got.as<records_reply>();
    const std::uint64_t from = reply.start.value();
    const std::uint64_t to = reply.searched_to.value();
    const std::uint64_t reach = query.uncommitted ? next : stable();
    REQUIRE(reply.stable.value() == stable());
    REQUIRE((from < reach ? from < to && to <= reach : to == from));
    REQUIRE(offsets_of(reply) == live_in(from, to));
  }

  void check_record(std::uint64_t offset) const {
    records_query query = query_from(offset, 1);
    query.needs_record = true;
    for (const read_outcome& got : {ask({query}), ask_cold({query})}) {
      const errc if_stable = live.contains(offset) ? errc::none : errc::offset_removed;
      REQUIRE(got.code == (offset < stable() ? if_stable : errc::offset_not_written));
      if (got.code != errc::offset_removed) continue;
      REQUIRE(got.bounds.lowest.value() > offset);
      REQUIRE(live_in(offset, got.bounds.lowest.value()).empty());
    }
  }

  void check_log() const {
    const read_outcome last = ask({last_query{"s"}});
    REQUIRE_MESSAGE(last.code == errc::none, last.detail);
    offsets all;
    for (record_offset at; at < last.as<last_reply>().position;) {
      const read_outcome got = ask_cold({log_query{"s", {at, 7}}});
      REQUIRE_MESSAGE(got.code == errc::none, got.detail);
      const auto& reply = got.as<records_reply>();
      REQUIRE(reply.stable == last.as<last_reply>().position);
      REQUIRE(reply.searched_to > at);
      at = reply.searched_to;
      std::ranges::copy(offsets_of(proto::record_walk(reply.frames)), std::back_inserter(all));
    }
    REQUIRE(all == live_in(0, stable()));
    if (!all.empty()) all = {all.back()};
    REQUIRE(offsets_of(proto::record_walk(last.as<last_reply>().frames)) == all);
  }

  void check_all() const {
    REQUIRE(info().bounds.lowest.value() == 0);
    REQUIRE(info().stable_offset.value() == stable());
    for (std::uint64_t offset = 0; offset <= next; ++offset) {
      CAPTURE(offset);
      records_query query = query_from(offset, offset % 3 == 0 ? 20 : 1);
      query.uncommitted = offset % 2 == 0;
      check_page(query, ask({query}));
      check_page(query, ask_cold({query}));
      check_record(offset);
    }
    check_log();
  }

  std::map<std::uint64_t, char> live;
  offsets open_offsets;
  std::uint64_t next = 0;
  std::uint64_t sequence = 0;
};

}  // namespace cairn::testing::gap_reads_test
