// Reads and writes Kafka's messages in all their versions, from one description of each:
//
//   struct heartbeat_reply {
//     std::int32_t throttle_ms = 0;
//     error_code error{};
//     void fields(auto& f) { f(throttle_ms, since(1))(error); }
//   };
//
// A field that a version lacks keeps its default. Tagged fields are skipped, and never written.
#pragma once

#include "net/kafka/errors.hpp"

#include <array>
#include <limits>
#include <span>
#include <vector>

namespace cairn::net::kafka {

struct versions {
  int first = 0;
  int last = std::numeric_limits<std::int16_t>::max();

  [[nodiscard]] constexpr bool has(int version) const {
    return version >= first && version <= last;
  }
};
[[nodiscard]] constexpr versions since(int first) {
  return {first};
}
[[nodiscard]] constexpr versions until(int last) {
  return {0, last};
}

using nullable_string = std::optional<std::string>;
using uuid = std::array<char, 16>;
/// Bytes with a length of 32 bits. Null is read as empty.
struct blob {
  std::string bytes{};
};
/// Likewise, but it points into the request.
struct blob_view {
  std::string_view bytes{};
};
/// The rest of a message, without a length.
struct bare_bytes {
  std::string bytes{};
};

inline constexpr std::size_t k_string_bytes_max = std::numeric_limits<std::int16_t>::max();
/// A message with more in its texts and blobs, apart from views, cannot be read.
inline constexpr std::size_t k_copied_bytes_max = std::size_t{32} << 20U;

/// @pre `from` has sizeof(T) bytes.
template <class T>
[[nodiscard]] T load_be(const char* from) {
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < sizeof(T); ++i)
    value = value << 8U | static_cast<unsigned char>(from[i]);
  return static_cast<T>(value);
}

template <class T>
void store_be(char* to, T number) {
  // NOLINTNEXTLINE(bugprone-signed-char-misuse): a negative number keeps its sign bits
  auto value = static_cast<std::uint64_t>(number);
  for (std::size_t i = sizeof(T); i-- > 0; value >>= 8U)
    to[i] = static_cast<char>(value);
}

template <class T>
concept wire_number = std::is_integral_v<T> || std::is_enum_v<T>;

/// Never reads outside its input, and reserves no memory by a count in it. After the first failure
/// all values are empty, so it is enough to check ok() at the end.
class message_reader {
public:
  /// `elements_max`: of all arrays together.
  message_reader(std::string_view input, int version, bool flexible, std::size_t elements_max)
      : rest_(input), version_(version), flexible_(flexible), elements_max_(elements_max) {}

  template <class T>
  message_reader& operator()(T& field, versions in = {}) {
    if (in.has(version_)) take(field);
    return *this;
  }
  void skip_tagged_fields();

  [[nodiscard]] bool ok() const { return ok_; }
  /// More than `elements_max` if that was the failure.
  [[nodiscard]] std::size_t elements() const { return elements_; }
  /// Of the texts and blobs that the message now owns.
  [[nodiscard]] std::size_t copied_bytes() const { return copied_bytes_; }
  [[nodiscard]] std::string_view rest() const { return rest_; }

private:
  template <wire_number T>
  void take(T& number) {
    const std::string_view bytes = take_bytes(sizeof(T));
    number = ok_ ? load_be<T>(bytes.data()) : T{};
  }
  void take(std::string& text);
  void take(nullable_string& text);
  void take(uuid& id);
  void take(blob& to);
  void take(blob_view& to);
  void take(bare_bytes& to);
  template <class T>
  void take(std::vector<T>& all) {
    take_elements(all, take_length<std::int32_t>().value_or(0));
  }
  template <class T>
  void take(std::optional<std::vector<T>>& all) {
    if (const auto count = take_length<std::int32_t>()) take_elements(all.emplace(), *count);
  }
  template <class T>
  requires requires(T& message, message_reader& self) { message.fields(self); }
  void take(T& message) {
    message.fields(*this);
    skip_tagged_fields();
  }

  template <class T>
  void take_elements(std::vector<T>& all, std::size_t count) {
    for (std::size_t i = 0; i < count && ok_; ++i) {
      if (++elements_ > elements_max_) return fail();
      take(all.emplace_back());
    }
  }
  /// Nothing: null. Every element takes a byte, so a count is checked like a length.
  template <class Fixed>
  std::optional<std::size_t> take_length() {
    std::int64_t length = 0;
    if (flexible_) {
      length = std::int64_t{take_varint()} - 1;
    } else {
      Fixed fixed = 0;
      take(fixed);
      length = fixed;
    }
    if (length < -1 || length > std::numeric_limits<Fixed>::max() || length > std::ssize(rest_))
      fail();
    if (!ok_ || length == -1) return std::nullopt;
    return static_cast<std::size_t>(length);
  }
  std::uint32_t take_varint();
  std::string_view take_bytes(std::size_t size);
  std::string_view take_copied(std::size_t size);
  void fail();

  std::string_view rest_;
  int version_;
  bool flexible_;
  std::size_t elements_max_;
  std::size_t elements_ = 0;
  std::size_t copied_bytes_ = 0;
  bool ok_ = true;
};

/// Appends to a string. Cuts a text at k_string_bytes_max.
class message_writer {
public:
  /// `to` outlives it.
  message_writer(std::string& to, int version, bool flexible)
      : to_(to), version_(version), flexible_(flexible) {}

  template <class T>
  message_writer& operator()(T& field, versions in = {}) {
    if (in.has(version_)) put(field);
    return *this;
  }
  void end_tagged_fields();

  /// Makes it stop before the next element of an array once the string has `bytes`. Call this
  /// before each piece, and then write the same, unchanged message: it goes on where it has
  /// stopped.
  /// @pre the string is shorter.
  void begin_piece(std::size_t bytes);
  /// True if the message has more pieces.
  [[nodiscard]] bool has_stopped() const { return has_stopped_; }

  /// The codes that it has written, but none.
  [[nodiscard]] const std::vector<error_code>& errors() const { return errors_; }

private:
  template <wire_number T>
  void put(T number) {
    if (is_muted()) return;
    if constexpr (std::is_same_v<T, error_code>) {
      if (number != error_code::none) errors_.push_back(number);
    }
    std::array<char, sizeof(T)> bytes{};
    store_be(bytes.data(), number);
    to_.append(bytes.data(), bytes.size());
  }
  void put(std::string_view text);
  void put(const std::string& text) { put(std::string_view(text)); }
  void put(const nullable_string& text);
  void put(const uuid& id);
  void put(const blob& from);
  void put(const blob_view& from);
  void put(const bare_bytes& from);
  template <class T>
  void put(std::span<T> all) {
    const std::size_t array = arrays_++;
    if (has_stopped_ || (is_muted() && path_.back().array != array)) return;
    put_length<std::int32_t>(std::ssize(all));
    std::size_t element = 0;
    if (is_muted()) {
      element = path_.back().element;
      path_.pop_back();
    }
    for (; element < all.size(); ++element) {
      arrays_ = 0;
      has_stopped_ = to_.size() >= piece_bytes_;
      if (!has_stopped_) put(all[element]);
      if (has_stopped_) return path_.push_back({array, element});
    }
    arrays_ = array + 1;
  }
  template <class T>
  void put(std::vector<T>& all) {
    put(std::span(all));
  }
  template <class T>
  void put(std::optional<std::vector<T>>& all) {
    if (all) return put(*all);
    put_length<std::int32_t>(-1);
  }
  template <class T>
  requires requires(T& message, message_writer& self) { message.fields(self); }
  void put(T& message) {
    message.fields(*this);
    end_tagged_fields();
  }

  template <class Fixed>
  void put_length(std::int64_t length) {
    if (flexible_) return put_varint(static_cast<std::uint64_t>(length + 1));
    put(static_cast<Fixed>(length));
  }
  void put_varint(std::uint64_t number);
  void append(std::string_view bytes);
  /// It passes over what belongs to earlier or later pieces.
  [[nodiscard]] bool is_muted() const { return !path_.empty(); }

  struct place {
    std::size_t array = 0;  // counted within the enclosing element
    std::size_t element = 0;
  };

  std::string& to_;
  int version_;
  bool flexible_;
  std::vector<error_code> errors_;
  std::vector<place> path_;  // to where it has stopped; the innermost array first
  std::size_t arrays_ = 0;
  std::size_t piece_bytes_ = std::numeric_limits<std::size_t>::max();
  bool has_stopped_ = false;
};

}  // namespace cairn::net::kafka
