#include "actors/streams/copy/copy_sender.hpp"

#include "actors/streams/copy/copy_window.hpp"
#include "actors/streams/files/byte_origin.hpp"
#include "actors/streams/upkeep/rewrite_choice.hpp"

namespace cairn::actors {
namespace {

constexpr int k_steps_per_answer = 64;
/// Both members unpack them, which takes far more memory than small records do.
constexpr std::size_t k_rows_per_answer = 16 * k_look_rows;
constexpr std::uint64_t k_compact_row_bytes_min = 2;

// Serves the state files up to that checkpoint, newest first, as one byte sequence.
status serve_state(const file_set& files, scrubber& scrubs, const wire::copy_request& request,
                   wire::copy_answer& answer) {
  const auto& all = files.content().states;
  auto state = std::ranges::find(all.rbegin(), all.rend(), request.state, &state_file_info::index);
  std::string portion;
  answer.next = request.from;
  for (; state != all.rend(); answer.end += (state++)->bytes) {
    storage::block_reader file(files.disk().env(), files.disk().path(state->name()));
    while (portion.size() < k_portion_bytes && answer.next < answer.end + state->bytes) {
      const auto block = file.block(answer.next - answer.end, state->bytes);
      if (!block) {
        scrubs.after_read(files.disk().check_rows({&*state, 1}));  // the request may be wrong
        return block.error();
      }
      storage::put_block(portion, block->text());
      answer.next = request.from + portion.size();
    }
  }
  if (portion.empty()) return error{errc::not_found, "the leader has a newer checkpoint"};
  answer.portion = shared_bytes::from(std::move(portion));
  return {};
}

status serve_sizes(live_scan& scan, wire::copy_answer& answer) {
  live_totals before;
  for (int i = 0; i < k_steps_per_answer && scan.next(); ++i, before = scan.totals()) {
    const bool compressed = scan.file() != nullptr && scan.file()->info.compressed();
    answer.end = scan.totals().live_bytes();
    answer.other_bytes +=
        (compressed ? k_compact_row_bytes_min : k_row_bytes_min) * scan.runs().size();
    if (!compressed) continue;
    // As if the dead records had not shrunk at all.
    const storage::run_file_info& info = scan.file()->info;
    const double share =
        static_cast<double>(info.compressed_bytes) / static_cast<double>(info.run_bytes);
    const auto all_bytes = static_cast<double>(scan.totals().stored_bytes - before.stored_bytes);
    const auto saved = static_cast<std::uint64_t>((1 - std::min(share, 1.0)) * all_bytes);
    answer.saved_bytes += std::min(saved, answer.end - before.live_bytes());
  }
  return scan.outcome();
}

status serve_runs(live_scan& scan, wire::copy_answer& answer) {
  std::vector<storage::run> runs;
  std::string records;
  const auto take_step = [&] {
    runs.insert(runs.end(), scan.runs().begin(), scan.runs().end());
    for (const live_run& r : scan.runs())
      records += r.bytes.text();
    answer.compressed |= scan.file() != nullptr && scan.file()->info.compressed();
  };
  int steps = 0;
  for (; steps < k_steps_per_answer && records.size() < k_portion_bytes; ++steps) {
    if (runs.size() >= k_rows_per_answer || !scan.next(k_portion_bytes - records.size())) break;
    take_step();
  }
  // The next portion may come from another member, so this one needs the gaps that cross its end.
  if (steps > 0) scan.stop();
  if (scan.next(k_portion_bytes)) take_step();
  if (!scan.outcome()) return scan.outcome();
  std::string rows;
  storage::encode_runs(rows, runs);
  std::string portion;
  put_fixed(portion, checksum64(as_byte_span(rows), scan.position()));
  put_text(portion, rows);
  answer.portion = shared_bytes::from(std::move(portion += records));
  return {};
}

void serve_portion(const store_context& store, scrubber& scrubs, const wire::copy_request& request,
                   served_copy& out) {
  wire::copy_answer& answer = out.answers.emplace_back();
  answer.id = request.id;
  answer.from = request.from;
  status served = error{errc::unavailable, "another member is still catching up"};
  if (request.state != log_index{}) {
    served = serve_state(store.files, scrubs, request, answer);
  } else if (request.end <= store.applied().next_position.value() && !store.is_stale()) {
    live_scan scan = store.scan(request.from, request.end);
    served = request.sizes ? serve_sizes(scan, answer) : serve_runs(scan, answer);
    answer.next = scan.position();
    if (!served) out.unreadable = record_offset(answer.next);
    answer.keeps_removals = request.sizes && store.streams->summary().kept_removals > 0;
    if (request.sizes && answer.next == request.end)
      answer.other_bytes += store.files.state_bytes();
  }
  if (!served) answer.refusal = served.error().detail;
  answer.applied = store.applied().entry.index;
  // The files may be from a later state. But round_ledger::question() asks about the state.
  if (request.id != 0) answer.applied = std::max(answer.applied, store.files.content().whole_at);
  answer.origin = byte_origin(*store.streams);
  answer.local_from = store.files.content().local_from;
  answer.round = store.files.content().round;
}

}  // namespace

served_copy serve_copy(const store_context& store, scrubber& scrubs,
                       const wire::copy_request& request) {
  const std::uint32_t most = std::min(request.portions, k_portions_max);
  served_copy out;
  std::uint64_t bytes = 0;  // a large append makes a large portion
  for (wire::copy_request rest = request;;) {
    serve_portion(store, scrubs, rest, out);
    wire::copy_answer& last = out.answers.back();
    bytes += last.portion.size();
    const std::uint64_t end = request.state != log_index{} ? last.end : request.end;
    last.has_successor = last.refusal.empty() && last.next < end && out.answers.size() < most &&
                         bytes < most * k_portion_bytes;
    rest.from = last.next;
    if (last.has_successor) continue;
    if (out.answers.size() > 1 && last.refusal.empty() && last.next < end)
      out.answers.front().last_next = last.next;
    return out;
  }
}

result<std::vector<live_run>> runs_in(const wire::copy_request& request,
                                      const wire::copy_answer& answer) {
  varint_reader portion(answer.portion.text());
  const auto checksum = portion.fixed<std::uint64_t>();
  const std::string_view text = portion.text();
  std::vector<storage::run> rows;
  std::uint64_t position = request.from;
  if (checksum != checksum64(as_byte_span(text), answer.next) ||
      !storage::decode_runs(text, rows) || answer.next <= position || answer.next > request.end)
    return k_bad_portion;
  std::vector<live_run> runs;
  runs.reserve(rows.size());
  for (const storage::run& r : rows) {
    if (r.is_gap()) {
      if (r.position < position || r.gap_span - 1 > r.position ||
          r.first_position() >= answer.next || r.previous > r.first_position() || r.count == 0 ||
          (r.size | r.cut) != 0 || r.stream == storage::k_event_stream)
        return k_bad_portion;
      runs.push_back({r, {}});
      continue;
    }
    const std::size_t at = answer.portion.size() - portion.rest().size();
    const bool fits = r.position >= position && r.position < answer.next &&
                      (r.previous <= r.position || r.stream == storage::k_event_stream) &&
                      r.count > r.cut && r.count <= answer.next - r.position;
    if (!fits || checksum32(as_byte_span(portion.bytes(r.size))) != r.checksum || !portion.ok())
      return k_bad_portion;
    runs.push_back({r, {}, false, answer.portion.slice(at, r.size)});
    position = r.position + r.count;
  }
  return runs;
}

}  // namespace cairn::actors
