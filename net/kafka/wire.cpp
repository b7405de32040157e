#include "net/kafka/wire.hpp"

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
  text = take_bytes(take_length<std::int16_t>().value_or(0));
}

void message_reader::take(nullable_string& text) {
  if (const auto length = take_length<std::int16_t>()) text = take_bytes(*length);
}

void message_reader::take(uuid& id) {
  std::ranges::copy(take_bytes(id.size()), id.begin());
}

void message_reader::take(blob& to) {
  to.bytes = take_bytes(take_length<std::int32_t>().value_or(0));
}

void message_reader::take(blob_view& to) {
  to.bytes = take_bytes(take_length<std::int32_t>().value_or(0));
}

void message_reader::take(bare_bytes& to) {
  to.bytes = take_bytes(rest_.size());
}

void message_writer::put_varint(std::uint64_t number) {
  put_numbers(to_, number);
}

void message_writer::end_tagged_fields() {
  if (flexible_) to_ += '\0';
}

void message_writer::put(const std::string& text) {
  const std::string_view shown = std::string_view(text).substr(0, k_string_bytes_max);
  put_length<std::int16_t>(std::ssize(shown));
  to_ += shown;
}

void message_writer::put(const nullable_string& text) {
  if (text) return put(*text);
  put_length<std::int16_t>(-1);
}

void message_writer::put(const uuid& id) {
  to_.append(id.data(), id.size());
}

void message_writer::put(const blob& from) {
  put(blob_view{from.bytes});
}

void message_writer::put(const blob_view& from) {
  put_length<std::int32_t>(std::ssize(from.bytes));
  to_ += from.bytes;
}

void message_writer::put(const bare_bytes& from) {
  to_ += from.bytes;
}

}  // namespace cairn::net::kafka
