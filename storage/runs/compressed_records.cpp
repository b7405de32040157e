#include "storage/runs/compressed_records.hpp"

#include <cstring>
#include <zstd.h>

namespace cairn::storage {
namespace {

/// The lower bits of `at` are the place in the block, the others where the block starts.
constexpr unsigned k_place_bits = 16;
constexpr std::uint64_t k_place_mask = (std::uint64_t{1} << k_place_bits) - 1;
static_assert(k_compressed_block_bytes <= k_place_mask);
static_assert(k_piece_bytes <= k_compressed_block_bytes);
/// In blocks of this size, higher levels gain a few percent and take half as long again.
constexpr int k_zstd_level = 1;

/// Keeps the last block that it has decompressed, because the next run is often in it.
class block_cursor {
public:
  block_cursor(block_reader& file, const run_file_info& info) : file_(file), info_(info) {}

  [[nodiscard]] status copy(const run& r, std::byte* to) {
    std::uint64_t start = r.at >> k_place_bits;
    std::uint64_t place = r.at & k_place_mask;
    for (std::uint64_t left = r.size; left > 0; start = next_, place = 0) {
      if (auto loaded = load(start); !loaded) return loaded;
      if (place >= size_) return file_.damage(start);
      const std::uint64_t count = std::min(left, size_ - place);
      std::memcpy(to + (r.size - left), block_.get() + place, count);
      left -= count;
    }
    return {};
  }

private:
  [[nodiscard]] status load(std::uint64_t start) {
    // A context takes longer to create than a block to decompress.
    thread_local const std::unique_ptr<ZSTD_DCtx, std::size_t (*)(ZSTD_DCtx*)> context(
        ZSTD_createDCtx(), ZSTD_freeDCtx);
    CAIRN_CHECK(context != nullptr, "no memory for zstd");
    if (size_ != 0 && start == start_) return {};
    size_ = 0;
    const auto stored = file_.block(start, info_.compressed_bytes);
    if (!stored) return stored.error();
    varint_reader from(stored->text());
    if (from.number() != info_.number || from.number() != start) return file_.damage(start);
    const std::size_t size =
        ZSTD_decompressDCtx(context.get(), block_.get(), k_compressed_block_bytes,
                            from.rest().data(), from.rest().size());
    if (ZSTD_isError(size) != 0) return file_.damage(start);
    start_ = start;
    next_ = start + k_block_header_bytes + stored->size();
    size_ = size;
    return {};
  }

  block_reader& file_;
  const run_file_info& info_;
  const std::unique_ptr<std::byte[]> block_ =
      std::make_unique_for_overwrite<std::byte[]>(k_compressed_block_bytes);
  std::uint64_t start_ = 0;
  std::uint64_t next_ = 0;
  std::uint64_t size_ = 0;  // 0: block_ holds nothing
};

}  // namespace

record_compressor::record_compressor(block_writer& to, std::uint64_t file_number)
    : to_(to), file_number_(file_number), context_(ZSTD_createCCtx(), ZSTD_freeCCtx) {
  CAIRN_CHECK(context_ != nullptr, "no memory for zstd");
  ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_compressionLevel, k_zstd_level);
  // The block's own checksum covers only the compressed bytes.
  ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_checksumFlag, 1);
}

std::uint64_t record_compressor::add(std::string_view bytes) {
  // The piece of a large append nearly fills a block. Across two, it would cost a reader both.
  if (bytes.size() >= k_compressed_block_bytes * 3 / 4 &&
      bytes.size() <= k_compressed_block_bytes &&
      block_.size() + bytes.size() > k_compressed_block_bytes)
    flush();
  const std::uint64_t at = to_.size_bytes() << k_place_bits | block_.size();
  while (!bytes.empty()) {
    const std::string_view piece = bytes.substr(0, k_compressed_block_bytes - block_.size());
    block_ += piece;
    bytes.remove_prefix(piece.size());
    if (block_.size() == k_compressed_block_bytes) flush();
  }
  return at;
}

void record_compressor::flush() {
  if (block_.empty()) return;
  // Runs have no checksums of their own, so a block must show that it is in the right place.
  std::string content;
  put_numbers(content, file_number_, to_.size_bytes());
  const std::size_t head = content.size();
  content.resize(head + ZSTD_compressBound(block_.size()));
  const std::size_t size = ZSTD_compress2(context_.get(), content.data() + head,
                                          content.size() - head, block_.data(), block_.size());
  CAIRN_CHECK(ZSTD_isError(size) == 0, "zstd cannot compress: {}", ZSTD_getErrorName(size));
  content.resize(head + size);
  to_.add_block(content);
  block_.clear();
}

// A run at the start of a block mostly continues a read, and that block may be a small one.
std::uint64_t compressed_blocks_of(std::span<const run> runs) {
  std::uint64_t jumps = 0;
  std::uint64_t bytes = 0;
  std::uint64_t last_start = UINT64_MAX;
  for (const run& r : runs) {
    if (r.size == 0) continue;
    const bool is_new = std::exchange(last_start, r.at >> k_place_bits) != r.at >> k_place_bits;
    if (is_new && (r.at & k_place_mask) > r.size) ++jumps;
    bytes += r.size;
  }
  return std::max(jumps, (bytes + k_compressed_block_bytes - 1) / k_compressed_block_bytes);
}

// Their size is not known, so this asks for as much as they have before compression.
void will_read_compressed(block_reader& file, const run& r) {
  const std::uint64_t blocks = ((r.at & k_place_mask) + r.size) / k_compressed_block_bytes + 1;
  file.will_read(r.at >> k_place_bits, blocks * (k_compressed_block_bytes + k_kib_bytes));
}

// Copies the runs into one buffer. Slices of the blocks would keep far more memory alive.
status read_compressed(block_reader& file, const run_file_info& info, std::span<const run> runs,
                       std::vector<shared_bytes>& to) {
  std::uint64_t total = 0;
  for (const run& r : runs) {
    if (r.size > info.run_bytes - total) return file.damage(r.at >> k_place_bits);
    total += r.size;
  }
  auto owner = std::make_shared_for_overwrite<std::byte[]>(total);
  std::byte* const buffer = owner.get();
  const shared_bytes all(std::move(owner), byte_span(buffer, total));
  block_cursor blocks(file, info);
  std::uint64_t used = 0;
  for (const run& r : runs) {
    if (auto copied = blocks.copy(r, buffer + used); !copied) return copied;
    to.push_back(all.slice(used, r.size));
    used += r.size;
  }
  return {};
}

}  // namespace cairn::storage
