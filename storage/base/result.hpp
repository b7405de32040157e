#pragma once
// result<T>: a value or an error. Errors are values; Cairn's functions do not throw.
//
//   result<int> parse(std::string_view text);
//   auto n = parse("7");
//   if (!n) return n.error();      // converts into any other result<U> or status
//   use(*n);

#include "storage/base/check.hpp"
#include "storage/base/errc.hpp"

#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

namespace cairn {

/// An error: a code for programs, and a message for people that names the input, file or position.
struct [[nodiscard]] error {
  errc code = errc::internal;
  std::string detail;

  bool operator==(const error&) const = default;
};

/// Errors are passed on in thousands of places. Inlining these steps there would take much of the
/// compiler's time, for paths that seldom run. `to` is uninitialised memory.
namespace error_steps {
[[gnu::cold]] void copy(error* to, const error& from);
void move(error* to, error&& from) noexcept;  // not cold: hot code may start from an error
[[gnu::cold]] void destroy(error* failure) noexcept;
[[noreturn, gnu::cold]] void abort_without_value(const error& failure);
[[noreturn, gnu::cold]] void abort_without_error();
}  // namespace error_steps

/// Either a T or an error. Must be checked. Reading the wrong side is a bug and aborts.
/// It is a plain union, because std::variant instantiates dozens of functions for each T.
template <class T>
class [[nodiscard]] result {
public:
  using value_type = T;

  result(T value) : value_(std::move(value)) {}
  result(const cairn::error& failure) { fail(failure); }
  result(cairn::error&& failure) noexcept { fail(std::move(failure)); }

  // clang-format off
  result(const result& other) requires std::is_copy_constructible_v<T> {
    if (other.failed_) fail(other.error_);
    else new (std::addressof(value_)) T(other.value_);
  }
  result(result&& other) noexcept { take(other); }
  result& operator=(const result& other) requires std::is_copy_constructible_v<T> {
    return *this = result(other);
  }
  // clang-format on
  result& operator=(result&& other) noexcept {
    if (this == &other) return *this;
    destroy();
    take(other);
    return *this;
  }
  ~result() { destroy(); }

  [[nodiscard]] bool ok() const { return !failed_; }
  explicit operator bool() const { return !failed_; }

  T& operator*() & { return value(); }
  const T& operator*() const& { return value(); }
  T&& operator*() && { return std::move(value()); }
  T* operator->() { return &value(); }
  const T* operator->() const { return &value(); }

  T& value() {
    if (failed_) error_steps::abort_without_value(error_);
    return value_;
  }
  const T& value() const {
    if (failed_) error_steps::abort_without_value(error_);
    return value_;
  }
  const cairn::error& error() const {
    if (!failed_) error_steps::abort_without_error();
    return error_;
  }
  [[nodiscard]] errc code() const { return failed_ ? error_.code : errc::none; }

private:
  // These three start the life of a member of the union. None may be alive before.
  void fail(const cairn::error& failure) {
    error_steps::copy(&error_, failure);
    failed_ = true;
  }
  void fail(cairn::error&& failure) {
    error_steps::move(&error_, std::move(failure));
    failed_ = true;
  }
  void take(result& other) {
    if (other.failed_) return fail(std::move(other.error_));
    new (std::addressof(value_)) T(std::move(other.value_));
    failed_ = false;
  }

  void destroy() {
    if (failed_) return error_steps::destroy(&error_);
    value_.~T();
  }

  union {
    T value_;
    cairn::error error_;
  };
  bool failed_ = false;  // says which member is alive
};

/// Success or an error.
template <>
class [[nodiscard]] result<void> {
public:
  using value_type = void;

  result() : state_(std::monostate{}) {}
  result(const cairn::error& failure) : state_(failure) {}
  result(cairn::error&& failure) noexcept : state_(std::move(failure)) {}

  [[nodiscard]] bool ok() const { return state_.ok(); }
  explicit operator bool() const { return state_.ok(); }

  const cairn::error& error() const { return state_.error(); }
  [[nodiscard]] errc code() const { return state_.code(); }

private:
  result<std::monostate> state_;
};

using status = result<void>;

}  // namespace cairn
