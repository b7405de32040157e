// Run tables. First the input is the content of a table's blocks, with correct checksums: every use
// ends with a result or an error. Then it says how to damage a good table, which must be mended.
#include "proto/record_codec.hpp"
#include "proto/record_pieces.hpp"
#include "storage/runs/compressed_records.hpp"
#include "storage/runs/table_mending.hpp"
#include "storage/sim/sim_env.hpp"
#include "tests/support/table_bytes.hpp"

namespace run_table_fuzzer {

using namespace cairn;
using storage::run;

/// Texts, which become blocks. The last one is the directory.
void use_hostile_table(std::string_view input, bool compressed) {
  storage::run_file_info info{.number = 1, .cleaned = true, .end = UINT64_MAX, .run_bytes = 16};
  std::string bytes(info.run_bytes, 'r');
  if (compressed) {  // the first text is a block of records
    varint_reader from(input);
    bytes.clear();
    storage::put_block(bytes, std::string("\x01\x00", 2) += from.text());
    info.compressed_bytes = bytes.size();
    input = from.rest();
  }
  for (varint_reader from(input); !from.empty();) {
    info.directory_at = bytes.size();
    storage::put_block(bytes, from.text());
  }
  info.file_bytes = bytes.size();
  testing::sim_env env(1);
  const storage::run_file table(env, "/streams", info);
  env.put_file(table.path, as_byte_span(bytes));
  std::vector<run> runs;
  static_cast<void>(table.find(1, {.offset = 1}, 100, false, runs));
  static_cast<void>(table.scan(1, 0, 100, false, runs));
  static_cast<void>(table.scan_rows(1, 100, runs));
  std::vector<shared_bytes> records;
  static_cast<void>(table.read(runs, false, records));
  static_cast<void>(table.read(std::array{run{.size = 16}}, true, records));
  static_cast<void>(table.verify());
  static_cast<void>(storage::check_table(env, table));
  if (const auto found = storage::recover_runs(env, table))
    static_cast<void>(storage::rewrite_table(env, table, *found));
}

/// A count of runs, a size to truncate to, and then places of flipped bits.
void mend_damaged_table(std::string_view input) {
  varint_reader from(input);
  std::vector<run> runs(1 + from.number() % 200);
  for (std::uint64_t i = 0; i < runs.size(); ++i)
    runs[i] = {.stream = 1 + i % 3, .offset = i / 3, .count = 1, .position = i, .size = 1 + i};
  for (std::size_t i = input.size() % 256; i < runs.size(); i += 5) {
    runs[i].removed_bytes = std::exchange(runs[i].size, 0);
    runs[i].gap_span = 1 + i / 2;
    if (input.size() % 2 == 0) runs[i].rest_bytes = runs[i].rest_count = runs[i].previous_rest = i;
  }
  storage::run_file_info info{.number = 1, .end = runs.size()};
  const std::string good = testing::table_bytes(runs, info);
  testing::sim_env env(1);
  const storage::run_file table(env, "/streams", info);
  env.put_file(table.path, as_byte_span(good));
  CAIRN_CHECK(storage::check_table(env, table).ok(), "a good table is refused");

  std::string bytes = good.substr(0, good.size() - from.number() % good.size());
  while (!from.empty()) {
    const std::uint64_t bit = from.number();
    char& byte = bytes[bit / 8 % bytes.size()];
    byte = static_cast<char>(static_cast<unsigned char>(byte) ^ (1U << (bit % 8)));
  }
  env.put_file(table.path, as_byte_span(bytes));
  CAIRN_CHECK(storage::check_table(env, table).ok() == (bytes == good), "the check is wrong");
  const auto found = storage::recover_runs(env, table);
  CAIRN_CHECK(found && found->slice(0, SIZE_MAX) == runs &&
                  storage::rewrite_table(env, table, *found) &&
                  as_text(env.bytes(table.path)) == good,
              "the table is not mended");
}

/// The input is cut into runs, and also gives their numbers. Both must come back.
void compress_and_read(std::string_view input) {
  testing::sim_env env(1);
  CAIRN_CHECK(env.make_directories("/streams").ok(), "no directory");
  storage::run_file_info info{.number = 1, .cleaned = true, .end = UINT64_MAX};
  storage::block_writer to(env, "/streams/" + info.name());
  storage::record_compressor compressor(to, info.number);
  std::vector<run> runs;
  std::vector<std::string> texts;
  for (varint_reader from(input); !from.empty() && runs.size() < 100;) {
    run& r = runs.emplace_back(run{.count = 1, .position = runs.size()});
    from.numbers(r.stream, r.offset, r.previous, r.bytes_before, r.time_ms, r.index, r.cut,
                 r.removed_bytes, r.producer_ms, r.rest_bytes, r.rest_count, r.previous_rest);
    std::string& text = texts.emplace_back(from.text());
    text.resize(text.size() + 1 + from.number() % 70'000, 'x');
    r.size = text.size();
    r.at = compressor.add(text);
  }
  compressor.flush();
  info.compressed_bytes = to.size_bytes();
  CAIRN_CHECK(storage::write_run_file(to, storage::packed_runs(runs), info).ok(),
              "the file is not written");
  const storage::run_file table(env, "/streams", info);
  const auto found = storage::recover_runs(env, table);
  std::vector<shared_bytes> records;
  CAIRN_CHECK(found && found->slice(0, SIZE_MAX) == runs && table.read(runs, false, records) &&
                  std::ranges::equal(records, texts, {}, &shared_bytes::text),
              "runs or records have changed");
}

/// Whatever is read as rows must be written so that it reads the same.
void code_again(std::string_view input, storage::run_coding coding) {
  std::vector<run> runs;
  if (!storage::decode_runs(input, runs, coding)) return;
  std::string bytes;
  storage::encode_runs(bytes, runs, coding);
  std::vector<run> again;
  CAIRN_CHECK(storage::decode_runs(bytes, again, coding) && again == runs, "rows have changed");
}

/// The input is a run's payload. Each second record is removed, and then its front.
void remove_and_cut(std::string_view input) {
  shared_bytes payload = shared_bytes::from(std::string(input));
  const auto count = proto::count_records(payload.span());
  const auto left =
      proto::remove_records(payload, [](std::uint64_t i, const auto&) { return i % 2 == 0; });
  if (!count) return;
  proto::batch_reader reader(payload.span());
  std::uint32_t seen = 0;
  for (byte_span record; reader.next(record); ++seen)
    CAIRN_CHECK(reader.position() % 2 == 0, "a record has moved");
  CAIRN_CHECK(left && seen == *left && proto::drop_front(payload, *count / 2) &&
                  *proto::count_records(payload.span()) == *count - *count / 2,
              "offsets are lost");
}

/// The input is a batch, and then gives the values and skips of a good one.
void cut_into_pieces(std::string_view input) {
  const std::uint64_t full = 1 + input.size() % 50;
  const auto any = proto::end_of_piece(as_byte_span(input), 0, full);
  CAIRN_CHECK(!any || (any->count > 0 && any->size < input.size()), "a piece is empty");
  std::string batch;
  for (varint_reader from(input); !from.empty();) {
    proto::batch_encoder one;
    one.append(as_byte_span(from.text()), proto::value_kind::bytes);
    batch += one.finish().payload.text();
    proto::put_skip(batch, from.number() % 3);
  }
  byte_span rest = as_byte_span(batch);
  while (const auto front = proto::end_of_piece(rest, 0, full)) {
    const auto count = proto::count_records(rest.first(front->size));
    CAIRN_CHECK(count && *count == front->count, "a piece does not end at a border");
    rest = rest.subspan(front->size);
  }
}

extern "C" int run_table_fuzz(const std::uint8_t* data, std::size_t size) {
  const std::string_view input = as_text(std::as_bytes(std::span(data, size))).substr(0, 4096);
  use_hostile_table(input, false);
  use_hostile_table(input, true);
  code_again(std::string("\x80\x00", 2) += input, storage::run_coding::plain);
  code_again(std::string("\x80\x80\x00", 3) += input, storage::run_coding::plain);
  code_again(input, storage::run_coding::compact);
  remove_and_cut(input);
  cut_into_pieces(input);
  compress_and_read(input);
  mend_damaged_table(input);
  return 0;
}

}  // namespace run_table_fuzzer
