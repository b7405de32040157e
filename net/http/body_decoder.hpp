#pragma once
// Request bodies with a Content-Encoding.
//
// A body is decoded while it arrives, so that one over the limit is refused early. Beyond
// k_first_pass_bytes the output is only counted, and the body is decoded again once it is known to
// be whole and to fit. So the output takes little memory until then. A zstd window still fills,
// up to the limit of the body; memory_bytes() includes it. One thread at a time.

#include "net/compression/decompressor.hpp"
#include "net/http/problem.hpp"
#include "net/http/request.hpp"
#include "storage/base/units.hpp"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::net {

/// Nullopt for an unknown content coding, and for none.
[[nodiscard]] std::optional<compression> compression_named(std::string_view coding);

/// 415 unless the body has one coding that we know. @pre it has a coding.
[[nodiscard]] std::optional<problem> check_coding(const request_head& head);

class body_decoder {
public:
  static constexpr std::size_t k_first_pass_bytes = 512 * k_kib_bytes;
  /// About the most that one step reads and writes.
  static constexpr std::size_t k_step_input_bytes = 32 * k_kib_bytes;
  static constexpr std::size_t k_step_output_bytes = 256 * k_kib_bytes;

  /// `limit_bytes` is for the decoded body. The caller limits what it adds.
  body_decoder(compression format, std::uint64_t limit_bytes);

  /// Stores the next piece of the body as it was sent.
  void add(std::string_view piece) { received_ += piece; }

  /// Decodes some of what was added. `is_all`: nothing more will be added. 400 for damaged or
  /// truncated data, 413 over the limit. @pre it has not failed, and is not done.
  [[nodiscard]] std::optional<problem> step(bool is_all);

  /// True if the next step() has work without more input.
  [[nodiscard]] bool is_behind() const { return is_behind_; }
  [[nodiscard]] bool is_done() const { return !from_.has_value(); }
  /// @pre is_done()
  [[nodiscard]] std::string_view body() const;

  [[nodiscard]] std::size_t received_bytes() const { return received_.size(); }
  /// What it holds, or has reserved for the second pass. When it is done, the size of the body.
  [[nodiscard]] std::size_t memory_bytes(bool with_reserved = false) const;

private:
  [[nodiscard]] std::optional<problem> take_output(std::string_view output);
  [[nodiscard]] std::optional<problem> end_pass();

  compression format_;
  std::uint64_t limit_bytes_;
  std::optional<decompressor> from_;
  std::string received_;
  std::size_t read_bytes_ = 0;     // of `received_`, in this pass
  std::size_t decoded_bytes_ = 0;  // in this pass
  std::size_t kept_bytes_max_ = k_first_pass_bytes;
  std::string decoded_;  // has all `decoded_bytes_`, or none if they exceed `kept_bytes_max_`
  bool is_behind_ = false;
};

}  // namespace cairn::net
