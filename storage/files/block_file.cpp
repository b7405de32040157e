#include "storage/files/block_file.hpp"

#include "storage/base/checksum.hpp"
#include "storage/base/units.hpp"
#include "storage/base/varint.hpp"
#include "storage/files/paths.hpp"

namespace cairn::storage {

void put_block(std::string& to, std::string_view content) {
  put_fixed(to, static_cast<std::uint32_t>(content.size()));
  put_fixed(to, checksum64(as_byte_span(content)));
  to += content;
}

block_writer::block_writer(env& env, std::string path)
    : block_writer(env, std::move(path), 512 * k_kib_bytes) {}

block_writer::~block_writer() {
  if (file_ && !finished_) static_cast<void>(env_->remove(path_));
}

void block_writer::add_block(std::string_view content) {
  put_block(buffer_, content);
  add_bytes({});
}

void block_writer::add_bytes(std::string_view bytes) {
  if (buffer_.size() > k_bulk_step_bytes && buffer_.capacity() < large_bytes_) {
    // The packs of a node with little memory fit into a quarter, and its limit may count the rest.
    const std::size_t quarter = large_bytes_ / 4;
    buffer_.reserve(buffer_.size() + bytes.size() <= quarter ? quarter : large_bytes_);
  }
  do {
    const std::string_view piece = bytes.substr(0, step_bytes_);
    bytes.remove_prefix(piece.size());
    buffer_ += piece;
    if (buffer_.size() < step_bytes_) return;
    if (outcome_) outcome_ = flush();
    buffer_.clear();
  } while (!bytes.empty());
}

status block_writer::flush() {
  if (!file_) {
    auto made = env_->open(path_, open_mode::create);
    if (!made) return made.error();
    file_ = std::move(*made);
  }
  if (buffer_.empty()) return {};
  const byte_span piece = as_byte_span(buffer_);
  if (auto s = file_->allocate(written_, piece.size()); !s) return s;
  if (auto s = file_->pwrite({&piece, 1}, written_); !s) return s;
  written_ += piece.size();
  buffer_.clear();
  return file_->sync_data();
}

status block_writer::finish() {
  if (outcome_) outcome_ = flush();
  if (outcome_) outcome_ = env_->sync_directory(parent_path(path_));
  finished_ = outcome_.ok();
  return outcome_;
}

error block_reader::damage(std::uint64_t at) const {
  if (kept_ != nullptr) kept_->erase(number_, number_);
  return {errc::corruption, fmt::format("{}: damaged at byte {}", path_, at)};
}

status block_reader::open() {
  if (!file_ && kept_ != nullptr) file_ = kept_->find(number_);
  if (file_) return {};
  auto opened = env_.open(path_, open_mode::read);
  if (!opened)
    return error{opened.code() == errc::disk_full ? errc::overloaded : errc::corruption,
                 opened.error().detail};
  file_ = std::move(*opened);
  if (kept_ != nullptr) kept_->put(number_, file_);
  return {};
}

void block_reader::will_read(std::uint64_t at, std::uint64_t size) {
  if (source_ == nullptr && open()) file_->will_read(at, size);
}

result<shared_bytes> block_reader::bytes(std::uint64_t at, std::uint64_t size) {
  if (source_ != nullptr) return source_->read(at, size);
  if (auto opened = open(); !opened) return opened.error();
  auto owner = std::make_shared_for_overwrite<std::byte[]>(size);
  const mutable_byte_span buffer(owner.get(), size);
  const auto count = cached_only_ ? file_->pread_cached(buffer, at) : file_->pread(buffer, at);
  if (count.code() == errc::would_block) return count.error();
  if (!count) return error{damage(at).code, count.error().detail};
  if (*count != size) return damage(at + *count);
  return shared_bytes(std::move(owner), buffer);
}

result<shared_bytes> block_reader::block(std::uint64_t at, std::uint64_t end) {
  if (at + k_block_header_bytes > end) return damage(at);
  auto read = bytes(at, std::min(end - at, 8 * k_kib_bytes));
  if (!read) return read;
  const std::uint64_t size = k_block_header_bytes + load_le<std::uint32_t>(read->data());
  if (at + size > end) return damage(at);
  if (size > read->size()) read = bytes(at, size);
  if (!read) return read;
  shared_bytes content = read->slice(k_block_header_bytes, size - k_block_header_bytes);
  if (checksum64(content.span()) != load_le<std::uint64_t>(read->data() + 4)) return damage(at);
  return content;
}

}  // namespace cairn::storage
