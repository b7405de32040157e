#include "net/kafka/wire.hpp"

#include "storage/base/check.hpp"
#include "storage/base/varint.hpp"

#include <algorithm>

namespace cairn::net::kafka {

void message_reader::fail() {
  ok_ = false;
  rest_ = {};
}

std::string_view message_reader::take_bytes(std::size_t size) {
  if (size > rest_.size()) fail();
  const std::string_view taken = rest_.substr(0, size);
  rest_.remove_prefix(taken.size());
  return taken;
}

std::string_view message_reader::take_copied(std::size_t size) {
  copied_bytes_ += size;
  if (copied_bytes_ > k_copied_bytes_max) fail();
  return take_bytes(size);
}

std::uint32_t message_reader::take_varint() {
  varint_reader from(rest_);
  const std::uint64_t number = from.number();
  rest_ = from.rest();
  if (!from.ok() || number > std::numeric_limits<std::uint32_t>::max()) fail();
  return ok_ ? static_cast<std::uint32_t>(number) : 0;
}

void message_reader::skip_tagged_fields() {
  for (std::uint32_t left = flexible_ ? take_varint() : 0; left > 0 && ok_; --left) {
    take_varint();
    take_bytes(take_varint());
  }
}

void message_reader::take(std::string& text) {
  text = take_copied(take_length<std::int16_t>().value_or(0));
}

void message_reader::take(nullable_string& text) {
  if (const auto length = take_length<std::int16_t>()) text = take_copied(*length);
}

void message_reader::take(uuid& id) {
  std::ranges::copy(take_bytes(id.size()), id.begin());
}

void message_reader::take(blob& to) {
  to.bytes = take_copied(take_length<std::int32_t>().value_or(0));
}

void message_reader::take(blob_view& to) {
  to.bytes = take_bytes(take_length<std::int32_t>().value_or(0));
}

void message_reader::take(bare_bytes& to) {
  to.bytes = take_copied(rest_.size());
}

void message_writer::begin_piece(std::size_t bytes) {
  CAIRN_CHECK(to_.size() < bytes, "a piece of {} bytes has no room", bytes);
  piece_bytes_ = bytes;
  arrays_ = 0;
  has_stopped_ = false;
}

void message_writer::append(std::string_view bytes) {
  if (!is_muted()) to_ += bytes;
}

void message_writer::put_varint(std::uint64_t number) {
  if (!is_muted()) put_numbers(to_, number);
}

void message_writer::end_tagged_fields() {
  if (flexible_ && !is_muted()) to_ += '\0';
}

void message_writer::put(std::string_view text) {
  const std::string_view shown = text.substr(0, k_string_bytes_max);
  put_length<std::int16_t>(std::ssize(shown));
  append(shown);
}

void message_writer::put(const nullable_string& text) {
  if (text) return put(*text);
  put_length<std::int16_t>(-1);
}

void message_writer::put(const uuid& id) {
  append({id.data(), id.size()});
}

void message_writer::put(const blob& from) {
  put(blob_view{from.bytes});
}

void message_writer::put(const blob_view& from) {
  put_length<std::int32_t>(std::ssize(from.bytes));
  append(from.bytes);
}

void message_writer::put(const bare_bytes& from) {
  append(from.bytes);
}

}  // namespace cairn::net::kafka
