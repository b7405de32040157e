// A list of runs in about 20 bytes each, where a vector takes 152. Use it for all rows of a table:
// a few megabytes of small records have millions.
//
// Neighbouring runs have similar fields. So a chunk stores the least value of each field once, and
// for each run the differences, in as many bytes as the largest needs. All rows of a chunk have one
// size, which lets searches and sorts read any of them directly.
#pragma once

#include "storage/runs/run.hpp"

#include <array>
#include <cstddef>

namespace cairn::storage {

/// Pure. Several threads may read it while none adds. Growing never copies the rows.
class packed_runs {
public:
  enum class key : std::uint8_t {
    stream = offsetof(run, stream) / sizeof(std::uint64_t),
    position = offsetof(run, position) / sizeof(std::uint64_t),
  };

  packed_runs() = default;
  explicit packed_runs(std::span<const run> runs);

  void push_back(const run& r);

  [[nodiscard]] std::size_t size() const { return chunks_.size() * k_chunk_runs + newest_.size(); }
  [[nodiscard]] bool empty() const { return size() == 0; }
  [[nodiscard]] std::uint64_t memory_bytes() const;
  [[nodiscard]] run operator[](std::size_t i) const;
  [[nodiscard]] run back() const { return (*this)[size() - 1]; }
  /// One field of run `i`, at a fraction of the cost.
  [[nodiscard]] std::uint64_t key_of(std::size_t i, key field) const;
  [[nodiscard]] std::vector<run> slice(std::size_t first, std::size_t count_max) const;
  /// The numbers of all runs, in the order of a stable sort. Needs 8 bytes for each meanwhile.
  [[nodiscard]] std::vector<std::uint32_t> order_by(key field) const;

private:
  static constexpr std::size_t k_chunk_runs = 256;
  static constexpr std::size_t k_fields = sizeof(run) / sizeof(std::uint64_t);
  using fields = std::array<std::uint64_t, k_fields>;

  class chunk {
  public:
    explicit chunk(std::span<const fields> rows);
    [[nodiscard]] std::uint64_t get(std::size_t row, std::size_t field) const;
    [[nodiscard]] std::size_t size_bytes() const { return bytes_.size(); }

  private:
    fields least_{};
    std::array<std::uint8_t, k_fields + 1> starts_{};  // of the fields in a row, and its end
    std::vector<std::byte> bytes_;  // with padding, because each access takes 8 bytes
  };

  std::vector<chunk> chunks_;   // each has k_chunk_runs
  std::vector<fields> newest_;  // fewer than that
};

}  // namespace cairn::storage
