#include "apps/copy/writer.hpp"

#include "storage/base/checksum.hpp"
#include "storage/base/topic.hpp"

namespace cairn::copying {

using proto::restore_step;

writer::writer(const cluster_access& cluster, copy_source& from, guard_options options, pacer& pace)
    : cluster_(cluster),
      from_(from),
      traits_(from.traits()),
      contents_(from.contents()),
      options_(options),
      pace_(pace),
      sending_(traits_.reads_cluster ? std::launch::deferred : std::launch::async) {
  CAIRN_CHECK(!traits_.repeats || !traits_.grows, "a source that grows cannot repeat");
  for (const auto& [id, s] : contents_.streams)
    ids_by_name_[s.name] = id;
}

status writer::reach(stage next, status outcome) {
  if (outcome) stage_ = std::max(stage_, next);
  return outcome;
}

status writer::list() {
  CAIRN_CHECK(!runs_, "the streams are listed while pages are being sent");
  there_.streams.clear();
  bool is_first = true;
  return cluster_.list_streams(traits_.prefix, [&](const proto::backup_page& page) -> status {
    there_.end_position = page.end;
    there_.last_id = page.last_stream_id;
    there_.log_ms = page.time_ms;
    from_.note_list(page, std::exchange(is_first, false));
    for (const proto::saved_stream& s : page.streams) {
      const auto id = ids_by_name_.find(s.name);
      if (id == ids_by_name_.end()) continue;
      const copy_mark mark = copy_mark::of(s);
      const bool is_ours = mark.text == from_.mark_for(id->second).text;
      if (!is_ours && !mark.text.empty()) {
        const auto jumps = mark.kind() == copy_kind::undo ? cluster_.jumps() : log_jumps();
        return jumps ? mark.shown(*jumps).conflict(s.name) : jumps.error();
      }
      there_.streams[id->second] = {s.id, s.bounds, s.bytes, s.created_ms, is_ours};
      there_.has_begun |= is_ours;
    }
    return {};
  });
}

status writer::check(bool reads_all) {
  CAIRN_CHECK(stage_ == stage::created, "a copy is checked twice");
  first_position_ = there_.has_begun && traits_.repeats ? 0 : there_.end_position;
  auto limits = cluster_.limits();
  if (!limits && !options_.force) return limits.error();
  if (!limits) limits = cluster_limits();
  if (options_.force) limits->warnings.clear();
  guarded_copy& copy = guarded_.emplace(guarded_copy{
      cluster_, traits_, contents_, options_, {from_, there_, pace_}, *std::move(limits)});
  for (const std::string& text : copy.limits.warnings)
    copy.warn(text);
  if (auto read = reads_all ? copy.size.measure() : status(); !read) return read;
  return reach(stage::checked, run_guards(copy));
}

// A command never ends inside a topic, so no client sees a topic with too few partitions. If the
// order is `orders`, `jobs`, `orders~1`, all three go into one command.
status writer::open(std::span<const std::uint64_t> ids, std::uint64_t dropped) {
  CAIRN_CHECK(stage_ >= stage::checked && stage_ < stage::finished, "open() is out of order");
  if (auto sent = flush(); !sent) return sent;
  std::unordered_map<std::uint64_t, std::uint64_t> first_of;
  for (const auto& [first, partitions] : contents_.topics) {
    for (const std::uint64_t id : partitions)
      first_of[id] = first;
  }
  page_sender to(cluster_.write, {restore_step::open}, sending_);
  to.places.set_drops_copy(dropped);
  std::vector<proto::saved_stream> streams;
  v1::SavedKafka rows;
  std::size_t bytes = 0;
  std::set<std::uint64_t> awaited;  // partitions of `rows`
  for (const std::uint64_t id : ids) {
    streams.push_back({contents_.streams.at(id), id, {}, {{from_.mark_for(id).text, {}}}});
    bytes += proto::saved_bytes(streams.back());
    if (const auto first = first_of.find(id); first != first_of.end() && !awaited.contains(id)) {
      const std::vector<std::uint64_t>& partitions = contents_.topics.at(first->second);
      awaited.insert(partitions.begin(), partitions.end());
      v1::SavedKafka::Topic& topic = *rows.add_topics();
      topic.set_stream_id(first->second);
      *topic.mutable_row() = contents_.kafka.topics.at(first->second);
    }
    awaited.erase(id);
    if (!awaited.empty()) continue;
    if (auto sent = to.reserve(std::exchange(bytes, 0) + rows.ByteSizeLong()); !sent) return sent;
    std::ranges::move(std::exchange(streams, {}), std::back_inserter(to.page.streams));
    to.topics.MergeFrom(std::exchange(rows, {}));
  }
  CAIRN_CHECK(awaited.empty(), "{} partitions of a topic are not opened", awaited.size());
  return reach(stage::opened, to.flush());
}

status writer::fill() {
  CAIRN_CHECK(stage_ == stage::opened && progress_.empty(), "fill() is out of order");
  if (auto listed = list(); !listed) return listed;
  for (const auto& [id, s] : contents_.streams) {
    const destination::stream copy = there_.of(id);
    progress_[id] = {copy.id, copy.bounds.next.value()};
    ids_by_copy_[copy.id] = id;
  }
  sent_at_bytes_ = pace_.bytes;
  runs_.emplace([this](std::string_view body) { return write_records(body); },
                proto::backup_page{restore_step::fill}, sending_);
  status done = from_.read(*this);
  if (done) done = flush();
  runs_.reset();
  return reach(stage::filled, std::move(done));
}

// A source that repeats is compared from its start, with the runs of earlier attempts. Any other
// may have been compacted meanwhile: the first attempt wrote offsets 0 to 9 as one run, and now one
// run has 5 to 19. So the run is cut at 10, and only what this attempt writes is compared.
status writer::add(proto::saved_run r) {
  CAIRN_CHECK(runs_.has_value(), "a run is added outside fill()");
  progress& own = progress_.at(r.stream);
  CAIRN_CHECK(own.next.value_or(r.offset) == r.offset, "a source jumps to offset {}", r.offset);
  own.next = r.offset + r.count;
  if (traits_.repeats) {
    add_to_digest(own.digest, r);
  } else if (r.is_gap()) {
    if (!own.gaps_end) own.gaps_end = contents_.streams.at(r.stream).bounds.lowest.value();
    if (own.gaps_end == r.offset) own.gaps_end = own.next;
  }
  r.stream = own.copy_id;
  if (!r.is_gap()) positions_.pass_saved(r);
  if (*own.next <= own.resumed_at) return {};
  if ((r.is_gap() || !traits_.repeats) && r.offset < own.resumed_at)
    split_off(r, own.resumed_at - r.offset);
  if (!traits_.repeats && !traits_.grows) add_to_digest(own.digest, r);
  // A small run keeps the whole page of its source in memory.
  if (pace_.bytes - sent_at_bytes_ > 16 * proto::k_page_bytes) {
    sent_at_bytes_ = pace_.bytes;
    if (auto sent = runs_->send(); !sent) return sent;
  }
  status sent = runs_->reserve(r.bytes.size() + 48);
  runs_->page.runs.push_back(std::move(r));
  return sent;
}

// This may run on the sender's thread, while the source reads the next page.
status writer::write_records(std::string_view body) {
  const auto page = proto::decode_page({nullptr, as_byte_span(body)});
  if (!page) return page.error();
  guarded_->size.add_page(*page, ids_by_copy_);
  status done = run_guards(*guarded_);
  if (done) done = cluster_.write(body);
  return done && traits_.grows ? compare_page(*page) : done;
}

// A run comes back from the cluster as exactly one run, but gaps may merge.
void writer::add_to_digest(std::uint64_t& digest, const proto::saved_run& r) const {
  if (r.is_gap()) return;
  const auto time_ms = static_cast<std::uint64_t>(traits_.has_future_times ? 0 : r.time_ms);
  const std::array facts{digest, r.offset, r.count, time_ms};
  digest = checksum64(r.bytes.span(), checksum64(byte_span(std::as_bytes(std::span(facts)))));
}

// A growing source is copied in many attempts, and its clients wait for the last. So each page is
// read back at once: after 100 GB and then 1 MB, the last attempt compares only that 1 MB.
status writer::compare_page(const proto::backup_page& sent) const {
  std::map<std::uint64_t, removed_place> spans;
  std::map<std::pair<std::uint64_t, std::uint64_t>, const proto::saved_run*> unseen;
  for (const proto::saved_run& r : sent.runs) {
    spans.try_emplace(r.stream, removed_place{.stream = r.stream, .offset = r.offset})
        .first->second.end = r.offset + r.count;
    if (!r.is_gap()) unseen[{r.stream, r.offset}] = &r;
  }
  const auto differs = [this](const proto::saved_run& r) -> status {
    return error{errc::corruption,
                 fmt::format("stream '{}' differs at offset {} from what was written. If another "
                             "command was copying it, repeat this one. Otherwise delete it first",
                             contents_.streams.at(ids_by_copy_.at(r.stream)).name, r.offset)};
  };
  std::vector<removed_place> places;
  places.reserve(spans.size());
  for (const auto& [stream, span] : spans)
    places.push_back(span);
  const status read = cluster_.read_ranges(places, [&](auto&, auto&, const proto::saved_run& r) {
    if (r.is_gap()) return status();
    const auto own = unseen.extract({r.stream, r.offset});
    const bool is_same = own && own.mapped()->count == r.count &&
                         own.mapped()->time_ms == r.time_ms &&
                         own.mapped()->bytes.text() == r.bytes.text();
    return is_same ? status() : differs(r);
  });
  return !read || unseen.empty() ? read : differs(*unseen.begin()->second);
}

status writer::compare() {
  CAIRN_CHECK(stage_ == stage::filled || (stage_ == stage::compared && traits_.grows),
              "compare() is out of order");
  stage_ = stage::filled;
  if (auto listed = list(); !listed) return listed;
  return reach(stage::compared, traits_.grows ? compare_ends() : compare_digests());
}

status writer::compare_ends() const {
  for (const auto& [id, s] : contents_.streams) {
    const destination::stream copy = there_.of(id);
    if (copy.id == 0 || copy.id != progress_.at(id).copy_id || copy.bounds.next != s.bounds.next)
      return error{
          errc::unavailable,
          fmt::format("stream '{}' was changed by another command; repeat this one", s.name)};
  }
  return {};
}

status writer::compare_digests() {
  range_set seen;
  std::unordered_map<std::uint64_t, std::uint64_t> stored;  // digests, by id in the cluster
  const std::uint64_t end = there_.end_position;
  status read = cluster_.read_runs(traits_.prefix, first_position_, end, [&](auto& page) {
    for (const proto::saved_run& r : page.runs) {
      const auto id = ids_by_copy_.find(r.stream);
      if (r.count == 0 || id == ids_by_copy_.end()) continue;
      seen.add({r.stream, r.offset, r.offset + r.count});
      if (r.is_gap() || (!traits_.repeats && r.offset < progress_.at(id->second).resumed_at))
        continue;
      add_to_digest(stored[r.stream], r);
      positions_.pass_stored(r);
    }
    return pace_.pass(page);
  });
  if (read) read = list();
  // Consumers continue from the end of the copied records, so later appends must not move it.
  there_.end_position = end;
  if (!read) return read;
  // Clients may have changed a stream that has lost its mark, so a difference would prove nothing.
  for (const auto& [id, s] : contents_.streams) {
    if (const auto copy = there_.of(id); !copy.is_ours || copy.id != progress_.at(id).copy_id)
      return error{
          errc::already_exists,
          fmt::format("another command has finished or deleted stream '{}' meanwhile", s.name)};
  }
  if (auto left = leave_out_expired(std::move(seen)); !left) return left;
  for (const auto& [id, s] : contents_.streams) {
    const destination::stream copy = there_.of(id);
    if (copy.bounds.lowest < s.bounds.lowest || copy.bounds.next != s.bounds.next ||
        stored[copy.id] != progress_.at(id).digest)
      return error{
          errc::corruption,
          fmt::format("stream '{}' differs from its source{}", s.name,
                      from_.mark_for(id).is_merge() ? "" : ". Delete it, and restore again")};
  }
  return {};
}

// Two nodes may name different starts within a gap. If offsets 0 to 4 are one, a copy that starts
// at 3 lacks nothing of a source that now starts at 0.
bool writer::has_lost_start(std::uint64_t id) const {
  CAIRN_CHECK(stage_ >= stage::filled, "the gaps of stream {} are not known yet", id);
  return there_.of(id).bounds.lowest.value() >
         std::max(contents_.streams.at(id).bounds.lowest.value(),
                  progress_.at(id).gaps_end.value_or(0));
}

// The cluster's retention may take the oldest records, even while they are read back. If 0 to 9
// were `read`, and the copy now starts at 30, the source is digested again without 10 to 29.
status writer::leave_out_expired(range_set read) {
  bool has_expired = false;
  for (const auto& [id, s] : contents_.streams) {
    const auto [lowest, next] = there_.of(id).bounds;
    has_expired |= has_lost_start(id);
    if (lowest < next) read.add({there_.of(id).id, lowest.value(), next.value()});
  }
  if (!has_expired) return {};
  if (!traits_.repeats)
    return error{errc::not_found,
                 "the cluster's retention has removed restored records; raise it with 'cairn "
                 "settings set', and start again"};
  for (auto& [id, own] : progress_)
    own.digest = 0;
  positions_.forget_saved();
  return from_.scan(there_, pace_, [&](proto::saved_run& r) {
    progress& own = progress_.at(r.stream);
    r.stream = own.copy_id;
    while (const auto range = read.first_in(r)) {
      if (range->first > r.offset) split_off(r, range->first - r.offset);
      const proto::saved_run part = split_off(r, range->end - r.offset);
      add_to_digest(own.digest, part);
      if (!part.is_gap()) positions_.pass_saved(part);
    }
    return status();
  });
}

status writer::send_group(const v1::SavedKafka::Group& group) const {
  constexpr int k_command_offsets = 500;  // with their texts, about 2 MiB at most
  for (auto next = group.offsets().begin();;) {
    v1::SavedKafka saved;
    v1::SavedKafka::Group& part = *saved.add_groups();
    part.set_id(group.id());
    part.set_protocol_type(group.protocol_type());
    for (; next != group.offsets().end() && part.offsets_size() < k_command_offsets; ++next) {
      if (contents_.streams.contains(next->stream_id()))
        (*part.add_offsets() = *next).set_stream_id(there_.of(next->stream_id()).id);
    }
    if (part.offsets().empty()) return {};
    proto::backup_page page{restore_step::fill};
    proto::attach(page, saved);
    if (auto sent = cluster_.write(proto::encode_page(page)); !sent) return sent;
  }
}

// The marks go last. If a kill came between them and the groups, no attempt would add the groups.
status writer::finish() {
  CAIRN_CHECK(stage_ == stage::compared, "finish() is out of order");
  for (const auto& [id, group] : contents_.kafka.groups) {
    if (auto sent = send_group(group); !sent) return sent;
  }
  if (auto ready = from_.before_finish(); !ready) return ready;
  page_sender to(cluster_.write,
                 {.step = restore_step::finish, .has_transactions = contents_.has_transactions},
                 sending_);
  // The first of the streams that finish together reserves the space for all of them.
  std::unordered_map<std::string_view, std::size_t> bytes;
  const auto bytes_with = [&](std::string_view name) -> std::size_t& {
    return bytes[traits_.finishes_whole_topics ? first_partition_of(name) : name];
  };
  for (const auto& [id, s] : contents_.streams) {
    const auto* const places = from_.places_of(id);
    bytes_with(s.name) += proto::saved_bytes(s) + (places ? places->ByteSizeLong() : 0);
  }
  for (const auto& [id, s] : contents_.streams) {
    if (auto sent = to.reserve(std::exchange(bytes_with(s.name), 0)); !sent) return sent;
    to.page.streams.emplace_back(s).id = there_.of(id).id;
    if (const std::uint64_t purged = s.purged_offset.value(); purged != 0)
      to.page.marks.push_back({.stream = there_.of(id).id, .purged_offset = purged});
    const auto* const places = from_.places_of(id);
    if (places == nullptr) continue;
    v1::SavedPlaces::Stream& given = *to.places.add_places();
    given.set_id(there_.of(id).id);
    given.set_after_first_open(places->after_first_open());
    *given.mutable_ranges() = places->ranges();
  }
  return reach(stage::finished, to.flush());
}

status probe_kafka(const cluster_access& cluster) {
  proto::backup_page page{restore_step::fill};
  proto::attach(page, v1::SavedKafka());
  return cluster.write(proto::encode_page(page));
}

status probe_gaps(const cluster_access& cluster) {
  return cluster.write(
      proto::encode_page({.step = restore_step::cluster, .has_transactions = true}));
}

status abandon(const cluster_access& cluster, const proto::saved_range& gap) {
  CAIRN_CHECK(gap.first < gap.end, "stream {} is abandoned already", gap.stream);
  proto::backup_page page{restore_step::fill};
  // The node lowers the time to the present.
  page.runs.push_back({gap.stream, gap.first, gap.end - gap.first, 0, k_setting_max, {}, true});
  return cluster.write(proto::encode_page(page));
}

}  // namespace cairn::copying
