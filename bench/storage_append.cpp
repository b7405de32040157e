#include "bench/log_maker.hpp"
#include "bench/storage_bench.hpp"
#include "storage/base/units.hpp"
#include "storage/log/spare_segments.hpp"

#include <utility>

namespace cairn::bench {

using namespace storage;

namespace {

/// Removes older segments, so that their files are recycled.
void keep_segments(storage::segmented_log& log, std::size_t count) {
  if (log.segment_count() <= count) return;
  must(log.trim_prefix(log.segments()[log.segment_count() - count].base_offset));
}

/// The baseline: plain pwrite and fdatasync, cycling through a synced file that is filled with
/// zeros, or only `reserved`.
class bare_file {
public:
  bare_file(env& env, const std::string& path, std::uint64_t size_bytes, bool reserved = false)
      : file_(must(env.open(path, open_mode::create))), size_bytes_(size_bytes) {
    must(reserved ? file_->allocate(0, size_bytes) : fill_with_zeros(*file_, 0, size_bytes));
    must(file_->sync_data());
  }

  /// Writes `piece` at `stride_bytes` after the previous one, and wraps around at the end.
  void write(byte_span piece, std::uint64_t stride_bytes) {
    if (position_ + piece.size() > size_bytes_) position_ = 0;
    must(file_->pwrite({&piece, 1}, position_));
    must(file_->sync_data());
    position_ += stride_bytes;
  }
  void rewind() { position_ = 0; }

private:
  std::unique_ptr<file> file_;
  std::uint64_t size_bytes_;
  std::uint64_t position_ = 0;
};

struct append_case {
  const char* name;
  std::uint64_t batch_bytes;
  std::size_t appends;  // per round and side; together they fit into one segment
  double ratio_wanted;  // 0: no target
};

constexpr append_case k_cases[] = {
    {"4 KiB", 4 * k_kib_bytes, 1000, 0.80},
    {"64 KiB", 64 * k_kib_bytes, 500, 0},
    {"1 MiB", 1 * k_mib_bytes, 60, 0.85},
};

/// The duration of one round for the log or the baseline, and of each operation in it.
struct side {
  std::vector<double> rounds_s;
  std::vector<double> samples_us;
};

template <class Append>
void run_round(side& to, std::size_t count, const Append& append) {
  const stopwatch whole;
  for (std::size_t i = 0; i < count; ++i) {
    const stopwatch one;
    append();
    to.samples_us.push_back(one.micros());
  }
  to.rounds_s.push_back(whole.seconds());
}

/// The median, over all rounds, of the speed of `of` relative to `bare`.
double ratio(const side& bare, const side& of) {
  std::vector<double> ratios;
  for (std::size_t i = 0; i < bare.rounds_s.size(); ++i)
    ratios.push_back(bare.rounds_s[i] / of.rounds_s[i]);
  return median(std::move(ratios));
}

void report(results& into, const std::string& name, std::uint64_t batch_bytes, const side& bare,
            const side& log, double wanted) {
  const auto mb_per_s = [&](const side& s) {
    return static_cast<double>(batch_bytes) * static_cast<double>(s.samples_us.size()) /
           static_cast<double>(s.rounds_s.size()) / median(s.rounds_s) / 1e6;
  };
  into.add(name + ", bare: median", median(bare.samples_us), "us");
  into.add(name + ", log: median", median(log.samples_us), "us");
  into.add(name + ", log: 99 %", quantile(log.samples_us, 0.99), "us");
  into.add(name + ", log", mb_per_s(log), "MB/s");
  into.add(name + ", log / bare", ratio(bare, log), "",
           wanted > 0 ? std::optional(at_least(wanted)) : std::nullopt);
}

}  // namespace

void measure_appends(env& env, const scratch_dir& scratch, const storage_options& options,
                     results& into) {
  for (const auto& c : k_cases) {
    const std::string name = fmt::format("append {}", c.name);
    progress("{}", name);
    const std::size_t appends = options.smoke ? 5 : c.appends;
    const std::size_t rounds = options.smoke ? 1 : options.rounds;
    // The log puts large appends into reserved space. Both sides must get such space in each round.
    const bool reserved = c.batch_bytes >= k_large_sync_bytes;
    log_config config;
    if (reserved) config.spare_segments_max = 0;
    const auto payload = noise(c.batch_bytes);
    bare_file bare(env, scratch.path("bare"), config.segment_bytes);
    bench_log log(env, scratch.path("log"), config);
    // A frame has a header besides its batch, so consecutive frames share a disk block. Writes with
    // this stride do the same.
    const std::uint64_t stride = c.batch_bytes + k_frame_header_bytes;
    side on_bare, on_bare_unaligned, on_filled, on_log;
    const auto run_bare = [&](side& to, std::uint64_t stride_bytes, bool is_new) {
      std::optional<bare_file> fresh;
      bare_file& target =
          is_new ? fresh.emplace(env, scratch.path("fresh"), config.segment_bytes, true) : bare;
      target.rewind();
      run_round(to, appends, [&] { target.write(payload.span(), stride_bytes); });
      if (is_new) remove_tree(scratch.path("fresh"));
    };
    for (std::size_t i = 0; i < rounds; ++i) {
      must(log.log().roll());
      if (i == 0) log.append(payload), log.commit(), must(log.log().roll());
      log.finish_background_work();
      log.append(payload);  // do not measure the new segment
      log.commit();
      log.finish_background_work();
      run_bare(on_bare, c.batch_bytes, reserved);
      run_round(on_log, appends, [&] {
        log.append(payload);
        log.commit();
      });
      run_bare(on_bare_unaligned, stride, reserved);
      if (reserved) run_bare(on_filled, c.batch_bytes, false);
      keep_segments(log.log(), 2);
    }
    report(into, name, c.batch_bytes, on_bare, on_log, c.ratio_wanted);
    into.add(name + ", log / bare at the log's stride", ratio(on_bare_unaligned, on_log), "");
    if (reserved) into.add(name + ", log / bare in a filled file", ratio(on_filled, on_log), "");
    remove_tree(scratch.path("log"));
    remove_tree(scratch.path("bare"));
  }
}

void measure_sustained_appends(env& env, const scratch_dir& scratch, const storage_options& options,
                               results& into) {
  for (const auto& c : k_cases) {
    const std::string name = fmt::format("sustained {}", c.name);
    progress("{}", name);
    const std::size_t rounds = options.smoke ? 1 : std::max<std::size_t>(options.rounds / 3, 1);
    log_config config;
    // With 4 KiB appends, a segment of the default size takes too long to fill.
    if (c.batch_bytes < 64 * k_kib_bytes)
      config.segment_bytes = config.prefill_bytes = 4 * k_mib_bytes;
    if (options.smoke) {
      config.segment_bytes = config.prefill_bytes = std::max(2 * c.batch_bytes, 64 * k_kib_bytes);
    }
    const std::uint64_t round_bytes = 5 * config.segment_bytes;
    const std::size_t appends = round_bytes / c.batch_bytes;
    const auto payload = noise(c.batch_bytes);
    bare_file bare(env, scratch.path("bare"), config.segment_bytes);
    bench_log log(env, scratch.path("log"), config);
    side on_bare, on_log;
    // In the first round there are no files to recycle, so the background thread keeps filling new
    // ones with zeros. That round is reported separately.
    side first_bare, first_log;
    for (std::size_t i = 0; i <= rounds; ++i) {
      run_round(i == 0 ? first_bare : on_bare, appends,
                [&] { bare.write(payload.span(), c.batch_bytes); });
      {
        const background_thread background(log.log().background());
        run_round(i == 0 ? first_log : on_log, appends, [&] {
          log.append(payload);
          log.commit();
          keep_segments(log.log(), 3);
        });
      }
      log.finish_background_work();
    }
    into.add(name + ", log / bare before anything is recycled", ratio(first_bare, first_log), "");
    report(into, name, c.batch_bytes, on_bare, on_log, 0);
    remove_tree(scratch.path("log"));
    remove_tree(scratch.path("bare"));
  }
}

}  // namespace cairn::bench
