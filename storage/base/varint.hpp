// Writes and reads numbers as Protobuf varints, and strings with a length prefix.
#pragma once

#include "storage/base/bytes.hpp"

#include <cstdint>
#include <string>
#include <string_view>

namespace cairn {

template <class... Numbers>
void put_numbers(std::string& to, Numbers... numbers) {
  char bytes[10 * sizeof...(Numbers)];
  std::size_t size = 0;
  for (std::uint64_t rest : {static_cast<std::uint64_t>(numbers)...}) {
    for (; rest >= 0x80; rest >>= 7)
      bytes[size++] = static_cast<char>(rest | 0x80);
    bytes[size++] = static_cast<char>(rest);
  }
  to.append(bytes, size);
}

inline void put_text(std::string& to, std::string_view text) {
  put_numbers(to, text.size());
  to += text;
}

/// For hashes, which a varint would make longer.
template <class T>
void put_fixed(std::string& to, const T& value) {
  to.append(reinterpret_cast<const char*>(&value), sizeof(T));
}

/// Never reads outside its input. After the first failure all values are 0 or empty, so it is
/// enough to check ok() at the end.
class varint_reader {
public:
  explicit varint_reader(std::string_view input) : rest_(input) {}

  std::uint64_t number() {
    std::uint64_t value = 0;
    for (unsigned shift = 0; shift < 64 && !rest_.empty(); shift += 7) {
      const auto byte = static_cast<unsigned char>(rest_.front());
      rest_.remove_prefix(1);
      value |= std::uint64_t{byte & 0x7fU} << shift;
      if (byte < 0x80) return value;
    }
    fail();
    return 0;
  }

  template <class... Numbers>
  void numbers(Numbers&... to) {
    ((to = static_cast<Numbers>(number())), ...);
  }

  std::string_view bytes(std::uint64_t size) {
    if (size > rest_.size()) fail();
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(taken.size());
    return taken;
  }

  std::string_view text() { return bytes(number()); }

  template <class T>
  T fixed() {
    const std::string_view taken = bytes(sizeof(T));
    return ok_ ? load_le<T>(as_byte_span(taken).data()) : T{};
  }

  void fail() {
    ok_ = false;
    rest_ = {};
  }
  [[nodiscard]] bool ok() const { return ok_; }
  [[nodiscard]] bool empty() const { return rest_.empty(); }
  [[nodiscard]] std::string_view rest() const { return rest_; }

private:
  std::string_view rest_;
  bool ok_ = true;
};

}  // namespace cairn
