// Lists Kafka topics, and describes transactions, and consumer groups with their lag.
#include "actors/state/kafka/group_table.hpp"
#include "actors/state/kafka/transaction_table.hpp"
#include "actors/state/streams/selected_streams.hpp"
#include "actors/state/streams/topic_table.hpp"
#include "actors/streams/read/consumer_search.hpp"

#include <charconv>

namespace cairn::actors {
namespace {

/// What a topic, member or offset takes besides its texts, here and in the protocol's answer.
constexpr std::uint64_t k_listed_row_bytes = 320;
/// A larger answer is not built on the thread that serves the sockets.
constexpr std::uint64_t k_quick_answer_bytes = 64 * k_kib_bytes;

/// The memory that one attempt at a read has taken. Owner: that attempt's thread.
struct answer_claim {
  status grow(std::uint64_t bytes) {
    if (memory != nullptr && !memory->grow(bytes)) {
      return error{errc::overloaded,
                   fmt::format("the answer needs {} more bytes of request memory than this node "
                               "can spare now; try again, or ask for less",
                               bytes)};
    }
    taken_bytes += bytes;
    return {};
  }

  answer_memory* memory = nullptr;  ///< null: no limit
  std::uint64_t taken_bytes = 0;
};

std::uint64_t offsets_bytes(const stream_state& state, const std::string& cursor_name,
                            std::span<const stream_state::stream* const> streams) {
  std::uint64_t bytes = 0;
  for (const auto* const s : streams) {
    const auto cursor = state.all_cursors().find({s->id, cursor_name});
    if (cursor == state.all_cursors().end()) continue;
    bytes += k_listed_row_bytes + s->name.size();
    if (const auto* const commit = state.groups().commit_of(cursor->second.row))
      bytes += commit->text().size();
  }
  return bytes;
}

/// The first name after `stream` that can be a topic's, as far as `stream` tells. A character that
/// Kafka does not allow rules out all names that are the same up to it.
std::string next_candidate(std::string_view stream) {
  const std::string_view topic = proto::topic_of_stream(stream);
  const auto* const bad = std::ranges::find_if_not(topic, proto::is_topic_character);
  if (bad == topic.end()) return std::string(stream) + '\x01';
  const std::string start(stream.data(), bad + 1);
  if (start == proto::k_reserved_topic_prefix && stream < start + '_') return start + '_';
  return start + '\x7f';  // no name has this character
}

bool is_listed(const topics_query& query, std::string_view stream) {
  return !stream.starts_with('_') && proto::is_kafka_topic_name(proto::topic_of_stream(stream)) &&
         (!query.shown || (*query.shown)(stream, false));
}

v1::StoredGroup described_group(const group_table::group& g, groups_query::depth wanted) {
  v1::StoredGroup about;
  const v1::Generation& generation = g.row.generation();
  about.set_id(g.row.id());
  about.set_used_ms(g.row.used_ms());
  about.set_member_count(static_cast<std::uint32_t>(generation.members_size()));
  v1::Generation& shown = *about.mutable_generation();
  shown.set_number(generation.number());
  shown.set_protocol_type(generation.protocol_type());
  shown.set_protocol(generation.protocol());
  shown.set_leader(generation.leader());
  if (wanted != groups_query::depth::lag) return about;
  for (const v1::GroupMember& member : generation.members())
    (*shown.add_members() = proto::bare_member(member)).set_assignment(member.assignment());
  return about;
}

/// Adds the partitions without a commit of the topics in `about`, and appends their ids to `ids`.
status add_uncommitted(const stream_state& state, answer_claim& claim, v1::StoredGroup& about,
                       std::vector<std::uint64_t>& ids) {
  const std::set<std::uint64_t> committed(ids.begin(), ids.end());
  std::set<std::string_view> topics;
  for (const v1::StoredGroup::Offset& one : about.offsets())
    topics.insert(first_partition_of(one.stream()));
  status has_memory;
  for (const std::string_view topic : topics) {
    visit_selected(state, std::string(topic) + k_partition_mark, {}, [&](const auto& s) {
      if (committed.contains(s.id)) return true;
      has_memory = claim.grow(k_listed_row_bytes + s.name.size());
      if (!has_memory) return false;
      v1::StoredGroup::Offset& one = *about.add_uncommitted();
      one.set_stream(s.name);
      one.set_next_offset(s.next_offset);
      ids.push_back(s.id);
      return true;
    });
    if (!has_memory) break;
  }
  return has_memory;
}

status add_offsets(consumer_search& search, const groups_query& query, answer_claim& claim,
                   v1::StoredGroup& about) {
  const std::string name = proto::cursor_of_group(about.id());
  std::vector<std::uint64_t> streams;
  status found = search.with_state([&](const stream_state& state) -> status {
    std::vector<const stream_state::stream*> wanted;
    const group_table::group* const g = state.groups().find(about.id());
    std::size_t rows = g == nullptr ? 0 : g->cursors.size() + g->pending.size();
    if (query.streams) rows = query.streams->size();
    error slow{errc::would_block, "the group has many offsets"};
    if (search.must_be_quick() && rows * k_listed_row_bytes > k_quick_answer_bytes) return slow;
    // A member may still be assigned a topic that the restore has removed, and will bring back.
    if (query.streams && state.breaks().holds_names())
      return error{errc::unavailable, "a restore has not created its streams yet"};
    if (query.streams) {
      for (const std::string& stream : *query.streams)
        wanted.push_back(state.find(stream));
    } else if (g != nullptr) {
      for (const std::uint64_t row : g->cursors)
        wanted.push_back(state.find(state.groups().commit_of(row)->stream_id()));
      for (const auto& pending : g->pending) {
        const auto cursor = state.all_cursors().find({pending.first, name});
        if (cursor == state.all_cursors().end() || !g->cursors.contains(cursor->second.row))
          wanted.push_back(state.find(pending.first));
      }
    }
    std::erase_if(wanted, [&](const auto* s) {
      return s == nullptr || (query.page.shown && !(*query.page.shown)(s->name, false));
    });
    const std::uint64_t bytes = offsets_bytes(state, name, wanted);
    if (search.must_be_quick() && bytes > k_quick_answer_bytes) return slow;
    if (auto claimed = claim.grow(bytes); !claimed) return claimed;
    for (const auto* const s : wanted) {
      // Its cursors come last, and "no commit" would make a consumer start again.
      if (s->importing)
        return error{errc::unavailable, fmt::format("stream '{}' is being restored", s->name)};
      if (g != nullptr && g->pending.contains(s->id)) {
        if (auto claimed = claim.grow(k_listed_row_bytes + s->name.size()); !claimed)
          return claimed;
        about.add_pending(s->name);
      }
      const auto cursor = state.all_cursors().find({s->id, name});
      if (cursor == state.all_cursors().end()) continue;
      v1::StoredGroup::Offset& one = *about.add_offsets();
      one.set_stream(s->name);
      one.set_offset(cursor->second.offset.value());
      one.set_next_offset(s->next_offset);
      const auto* const commit = state.groups().commit_of(cursor->second.row);
      if (commit != nullptr && query.with_texts) one.set_text(commit->text());
      if (commit != nullptr) one.set_negative_offset(commit->negative_offset());
      streams.push_back(s->id);
    }
    return query.with_uncommitted ? add_uncommitted(state, claim, about, streams) : status();
  });
  if (!found || query.wanted != groups_query::depth::lag) return found;
  CAIRN_CHECK(std::ssize(streams) == about.offsets_size() + about.uncommitted_size(),
              "each listed offset needs its stream's id");
  auto stream = streams.begin();
  for (auto* const list : {about.mutable_offsets(), about.mutable_uncommitted()}) {
    for (v1::StoredGroup::Offset& one : *list) {
      const std::uint64_t id = *stream++;
      if (one.offset() >= one.next_offset()) continue;
      const auto oldest = search.first_live(id, one.offset(), one.next_offset());
      if (!oldest) return oldest.error();
      one.set_lag_ms(search.age_ms(*oldest));
      if (const auto& record = *oldest)
        one.set_lag_records(one.next_offset() - record->offset + record->gap_before);
    }
  }
  return {};
}

status add_groups(consumer_search& search, const groups_query& query, answer_claim& claim,
                  v1::StoredGroups& list) {
  constexpr std::size_t k_page_bytes = 4 * k_mib_bytes;
  const bool has_offsets = query.wanted != groups_query::depth::names;
  if (search.must_be_quick() && (query.id.empty() || query.wanted == groups_query::depth::lag))
    return error{errc::would_block, "describing groups may be slow"};
  const auto complete = [&](v1::StoredGroup& group) {
    const auto rows = 1 + static_cast<std::uint64_t>(group.generation().members_size());
    const status claimed = claim.grow(2 * group.ByteSizeLong() + rows * k_listed_row_bytes);
    return claimed && has_offsets ? add_offsets(search, query, claim, group) : claimed;
  };
  if (!query.id.empty()) {
    v1::StoredGroup& about = *list.add_groups();
    about.set_id(query.id);
    search.with_state([&](const stream_state& state) {
      if (const auto* const g = state.groups().find(query.id))
        about = described_group(*g, query.wanted);
    });
    return complete(about);
  }
  std::string after = query.page.after;
  for (std::size_t bytes = 0;;) {
    auto about = search.with_state([&](const stream_state& state) {
      const auto next = state.groups().all().upper_bound(after);
      if (next == state.groups().all().end()) return v1::StoredGroup();
      return described_group(*next->second, query.wanted);
    });
    if (about.id().empty()) return {};
    if (list.groups().size() >= std::int64_t{query.page.limit} || bytes >= k_page_bytes) {
      list.set_next(after);
      return {};
    }
    after = about.id();
    if (query.page.shown && !(*query.page.shown)(proto::permission_of_group(after), false))
      continue;
    if (auto added = complete(about); !added) return added;
    bytes += about.ByteSizeLong();
    *list.add_groups() = std::move(about);
  }
}

/// Builds the answer to a transactions_query.
struct transaction_lister {
  using transaction = transaction_table::transaction;

  [[nodiscard]] bool shows(std::string_view name) const {
    return !query.stream.empty() || !query.page.shown || (*query.page.shown)(name, false);
  }

  void add_part(const stream_state& state, const transaction_table::part& part,
                v1::StoredTransaction& to) const {
    if (part.row.stream_id() == 0 && shows(proto::permission_of_group(part.row.group())))
      to.add_groups(part.row.group());
    const auto* const s = part.row.group().empty() ? state.find(part.row.stream_id()) : nullptr;
    if (s == nullptr || !shows(s->name)) return;
    v1::StoredTransaction::Partition& one = *to.add_partitions();
    one.set_stream(s->name);
    if (!part.firsts.empty()) one.set_first_offset(part.firsts.front());
    one.set_last_sequence(part.row.last_sequence());
    one.set_last_ms(part.row.last_ms());
  }

  /// `only`: null, or the one part that is wanted.
  void add(const stream_state& state, const transaction& t,
           const transaction_table::part* only = nullptr) {
    if (!listed || !shows(proto::permission_of_transaction(t.row.id()))) return;
    const std::size_t parts = only == nullptr && query.with_parts ? t.parts.size() : 1;
    listed = claim.grow(2 * t.row.id().size() + (1 + parts) * k_listed_row_bytes);
    if (!listed) return;
    v1::StoredTransaction& about = *list->add_transactions();
    *about.mutable_row() = t.row;
    about.set_age_ms(
        search.age_ms(oldest_record{.time_ms = static_cast<std::uint64_t>(t.row.since_ms())}));
    if (only != nullptr) return add_part(state, *only, about);
    if (!query.with_parts) return;
    for (const auto& part : t.parts)
      add_part(state, *part.second, about);
  }

  /// Adds some of those after the key `after`. True: call it again.
  bool add_page(const stream_state& state, const auto& index, auto& after) {
    constexpr std::uint64_t k_page_bytes = 4 * k_mib_bytes;
    auto it = index.upper_bound(after);
    for (std::size_t i = 0; i < search_budget(k_look_rows); ++i, ++it) {
      if (it == index.end() || !listed) return false;
      if (list->transactions_size() >= std::int64_t{query.page.limit} ||
          claim.taken_bytes >= k_page_bytes) {
        list->set_next(fmt::format("{}", after));
        return false;
      }
      after = it->first;
      add(state, *it->second);
    }
    return true;
  }

  /// True: call it again.
  bool look(const stream_state& state) {
    const transaction_table& table = state.transactions();
    list->set_id_count(table.all().size());
    list->set_open_count(table.open().size());
    list->set_aborted_ranges(table.aborted().size());
    if (!query.id.empty()) {
      if (const auto* const t = table.find(query.id)) add(state, *t);
    } else if (query.stream.empty()) {
      return query.only_open ? add_page(state, table.open(), after_position)
                             : add_page(state, table.all(), after_id);
    } else if (const auto* const s = state.find(query.stream)) {
      constexpr std::uint64_t k_producer_bytes = 128;
      const auto& recent = *list->mutable_recent() = state.producers().of(s->id);
      listed = claim.grow(k_producer_bytes * static_cast<std::uint64_t>(recent.producers_size()));
      for (const transaction* const t : table.writers_of(s->name))
        add(state, *t, t->find(s->id));
    } else {
      listed = error{errc::not_found, fmt::format("stream '{}' does not exist", query.stream)};
    }
    return false;
  }

  const consumer_search& search;
  const transactions_query& query;
  answer_claim claim{};
  std::string after_id{};
  std::uint64_t after_position = 0;  ///< nothing begins at 0, because an Init comes first
  std::shared_ptr<v1::StoredTransactions> list = std::make_shared<v1::StoredTransactions>();
  status listed{};
};

}  // namespace

status answer_query(consumer_search& search, const transactions_query& query) {
  if (search.must_be_quick()) return error{errc::would_block, "listing transactions may be slow"};
  const std::string& after = query.page.after;
  transaction_lister lister{search, query, {query.memory.get()}, after};
  const char* const end = after.data() + after.size();
  if (query.only_open && std::from_chars(after.data(), end, lister.after_position).ptr != end)
    return error{errc::invalid_argument, "after: expected `next` of the previous page"};
  while (search.with_state([&](const stream_state& state) { return lister.look(state); })) {
  }
  if (lister.listed) search.outcome().reply = transactions_reply{lister.list};
  if (!lister.listed && query.memory) query.memory->shrink(lister.claim.taken_bytes);
  return lister.listed;
}

// A read that needs the bucket or a repair starts again, and must not count twice.
status answer_query(consumer_search& search, const groups_query& query) {
  answer_claim claim{query.memory.get()};
  auto list = std::make_shared<v1::StoredGroups>();
  status listed = add_groups(search, query, claim, *list);
  if (listed) search.outcome().reply = groups_reply{std::move(list)};
  if (!listed && query.memory) query.memory->shrink(claim.taken_bytes);
  return listed;
}

status answer_query(consumer_search& search, const topics_query& query) {
  if (search.must_be_quick()) return error{errc::would_block, "listing topics may be slow"};
  auto& reply = search.outcome().reply.emplace<topics_reply>();
  std::vector<topic_info>& topics = reply.topics;
  std::string from;
  answer_claim claim{query.memory.get()};
  status has_memory;
  const auto add = [&](const stream_state& state, const stream_state::stream& s) {
    if (!is_listed(query, s.name)) return true;
    has_memory = claim.grow(k_listed_row_bytes + 2 * s.name.size());
    if (has_memory) topics.push_back(state.topic_of(s));
    return has_memory.ok();
  };
  const auto add_streams = [&](const stream_state& state) {
    for (std::size_t i = 0; i < search_budget(k_look_rows); ++i) {
      const auto found = state.streams().lower_bound(std::string_view(from));
      if (found == state.streams().end() || !add(state, **found)) return false;
      from = next_candidate((*found)->name);
    }
    return true;
  };
  while (topics.size() <= topics_query::k_streams_max && search.with_state(add_streams)) {
  }
  if (topics.size() <= topics_query::k_streams_max || !has_memory) return has_memory;

  topics.clear();
  reply.resume_after = from;
  std::uint64_t after = 0;
  const auto add_rows = [&](const stream_state& state) {
    auto it = state.topics().all().upper_bound(after);
    for (std::size_t i = 0; i < search_budget(k_look_rows); ++i, ++it) {
      if (it == state.topics().all().end() || topics.size() == topics_query::k_topics_max)
        return false;
      after = it->first;
      const auto* const s = state.find(after);
      if (s != nullptr && !add(state, *s)) return false;
    }
    return true;
  };
  while (search.with_state(add_rows)) {
  }
  return has_memory;
}

}  // namespace cairn::actors
