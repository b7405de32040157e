#include "storage/log/durable_mark.hpp"

#include "storage/base/checksum.hpp"
#include "storage/files/paths.hpp"

#include <array>
#include <span>

namespace cairn::storage {

namespace {

constexpr std::uint64_t k_mark_file_bytes = 4096;
constexpr std::size_t k_mark_slot_distance_bytes = 2048;
constexpr std::size_t k_mark_slot_bytes = 48;
constexpr std::size_t k_mark_at_sequence = 8;
constexpr std::size_t k_mark_at_identity = 16;
constexpr std::size_t k_mark_at_base_index = 24;
constexpr std::size_t k_mark_at_position = 32;
constexpr std::size_t k_mark_at_index_checksum = 40;

// The published index has its own slots, because another thread writes it.
constexpr std::size_t k_published_slots = 1024;
constexpr std::size_t k_published_slot_bytes = 24;
constexpr std::size_t k_mark_at_published = 16;
static_assert(k_mark_slot_bytes <= k_published_slots &&
              k_published_slots + k_published_slot_bytes <= k_mark_slot_distance_bytes);

}  // namespace

durable_mark::durable_mark(std::unique_ptr<file> file) : file_(std::move(file)) {}

result<std::unique_ptr<durable_mark>> durable_mark::open(env& env, const std::string& path) {
  auto opened = env.open(path, open_mode::read_write);
  std::array<std::byte, k_mark_file_bytes> page{};
  std::uint64_t size = 0;
  if (opened) {
    const auto count = (*opened)->pread(page, 0);
    size = count ? *count : 0;
  } else if (opened.code() != errc::not_found) {
    return opened.error();
  }
  if (size < k_mark_file_bytes) {
    page = {};
    opened = env.open(path, open_mode::create);
    if (!opened) return opened.error();
    if (auto s = (*opened)->allocate(0, k_mark_file_bytes); !s) return s.error();
    if (auto s = (*opened)->sync_data(); !s) return s.error();
    if (auto s = env.sync_directory(parent_path(path)); !s) return s.error();
  }
  // A power cut or a copy may have left a hole. A full btrfs refuses this even if there is none.
  if (auto s = (*opened)->allocate(0, k_mark_file_bytes); s.code() == errc::io_error)
    return s.error();
  auto made = std::unique_ptr<durable_mark>(new durable_mark(std::move(*opened)));
  const auto found = load(page);
  made->sequence_ = found.sequence;
  made->current_ = found.value;
  made->load_published(page);
  return made;
}

void durable_mark::load_published(byte_span page) {
  for (std::size_t i = 0; i < 2; ++i) {
    const byte_span slot =
        page.subspan(k_published_slots + i * k_mark_slot_distance_bytes, k_published_slot_bytes);
    if (load_le<std::uint64_t>(slot.data()) != checksum64(slot.subspan(k_mark_at_sequence)))
      continue;
    const auto sequence = load_le<std::uint64_t>(slot.data() + k_mark_at_sequence);
    if (sequence <= published_sequence_) continue;
    published_sequence_ = sequence;
    published_ = log_index(load_le<std::uint64_t>(slot.data() + k_mark_at_published));
  }
}

// Adds sequence and checksum. The newest slot stays intact, even if this write is torn or fails.
status durable_mark::write_slot(mutable_byte_span slot, std::uint64_t first_at,
                                std::uint64_t& sequence) {
  const std::uint64_t next = sequence + 1;
  const byte_span bytes = slot;
  store_le(slot.data() + k_mark_at_sequence, next);
  store_le(slot.data(), checksum64(bytes.subspan(k_mark_at_sequence)));
  status written = file_->pwrite({&bytes, 1}, first_at + next % 2 * k_mark_slot_distance_bytes);
  if (written) sequence = next;
  return written;
}

void durable_mark::set_published(log_index last) {
  std::array<std::byte, k_published_slot_bytes> slot{};
  store_le(slot.data() + k_mark_at_published, last.value());
  static_cast<void>(write_slot(slot, k_published_slots, published_sequence_));  // a lower bound
  published_ = last;
}

durable_mark::loaded durable_mark::load(byte_span page) {
  loaded newest;
  for (std::size_t i = 0; i < 2; ++i) {
    const byte_span slot = page.subspan(i * k_mark_slot_distance_bytes, k_mark_slot_bytes);
    if (load_le<std::uint64_t>(slot.data()) != checksum64(slot.subspan(k_mark_at_sequence)))
      continue;
    const auto sequence = load_le<std::uint64_t>(slot.data() + k_mark_at_sequence);
    if (sequence <= newest.sequence) continue;
    newest.sequence = sequence;
    newest.value = mark{load_le<std::uint64_t>(slot.data() + k_mark_at_identity),
                        load_le<std::uint64_t>(slot.data() + k_mark_at_base_index),
                        load_le<std::uint64_t>(slot.data() + k_mark_at_position),
                        load_le<std::uint64_t>(slot.data() + k_mark_at_index_checksum)};
    if (newest.value == mark{}) newest.value.reset();
  }
  return newest;
}

result<std::optional<durable_mark::mark>> durable_mark::read(env& env, const std::string& path) {
  const std::optional<mark> none;
  auto opened = env.open(path, open_mode::read);
  if (opened.code() == errc::not_found) return none;
  if (!opened) return opened.error();
  std::array<std::byte, k_mark_file_bytes> page{};
  auto count = (*opened)->pread(page, 0);
  if (!count) return count.error();
  if (*count < k_mark_file_bytes) return none;
  return load(page).value;
}

void durable_mark::set(const mark& next) {
  std::array<std::byte, k_mark_slot_bytes> slot{};
  store_le(slot.data() + k_mark_at_identity, next.identity);
  store_le(slot.data() + k_mark_at_base_index, next.base_index);
  store_le(slot.data() + k_mark_at_position, next.position_bytes);
  store_le(slot.data() + k_mark_at_index_checksum, next.index_checksum);
  last_set_ = write_slot(slot, 0, sequence_);
  current_ = next;
}

void durable_mark::clear() {
  set({});
  current_.reset();
}

// If a power cut tears a later write, the other slot counts. So neither may keep a higher mark.
status durable_mark::sync() {
  if (last_set_) current_ ? set(*current_) : clear();
  return last_set_ ? file_->sync_data() : last_set_;
}

}  // namespace cairn::storage
