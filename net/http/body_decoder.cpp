#include "net/http/body_decoder.hpp"

#include "storage/base/check.hpp"
#include "storage/base/text.hpp"

#include <array>
#include <fmt/format.h>

namespace cairn::net {

namespace {

problem undecodable(const error& why) {
  return failure{why.code, "body: " + why.detail};
}

}  // namespace

std::optional<compression> compression_named(std::string_view coding) {
  if (iequals(coding, "gzip") || iequals(coding, "x-gzip")) return compression::gzip;
  if (iequals(coding, "deflate")) return compression::deflate;
  if (iequals(coding, "zstd")) return compression::zstd;
  return std::nullopt;
}

std::optional<problem> check_coding(const request_head& head) {
  if (compression_named(head.coding) && !head.has_more_codings) return std::nullopt;
  const std::string what = head.has_more_codings ? "more than one Content-Encoding"
                                                 : fmt::format("unsupported Content-Encoding '{}'",
                                                               clean_text(head.coding, 80));
  return make_problem(415, "unsupported-media-type", what + ": use one of gzip, deflate and zstd")
      .with_header("Accept-Encoding", "gzip, deflate, zstd");
}

body_decoder::body_decoder(compression format, std::uint64_t limit_bytes)
    : format_(format), limit_bytes_(limit_bytes), from_(std::in_place, format) {}

std::optional<problem> body_decoder::step(bool is_all) {
  CAIRN_CHECK(from_.has_value(), "the body is decoded already");
  std::array<char, 32 * k_kib_bytes> room;
  std::string_view input = std::string_view(received_).substr(read_bytes_, k_step_input_bytes);
  const std::size_t input_end = read_bytes_ + input.size();
  const std::size_t output_end = decoded_bytes_ + k_step_output_bytes;
  bool has_output = true;
  while (has_output && decoded_bytes_ < output_end) {
    const auto size = from_->read(input, room);
    if (!size) return undecodable(size.error());
    if (auto wrong = take_output({room.data(), *size})) return wrong;
    has_output = *size > 0;
  }
  read_bytes_ = input_end - input.size();
  is_behind_ = has_output || read_bytes_ < received_.size();
  return is_all && !is_behind_ ? end_pass() : std::nullopt;
}

std::optional<problem> body_decoder::take_output(std::string_view output) {
  decoded_bytes_ += output.size();
  if (decoded_bytes_ > limit_bytes_) {
    return make_problem(413, to_string(errc::too_large),
                        fmt::format("the decoded body has more than {} bytes", limit_bytes_))
        .with_fact("limit_bytes", limit_bytes_);
  }
  if (decoded_bytes_ <= kept_bytes_max_) {
    decoded_ += output;
  } else {
    std::string().swap(decoded_);
  }
  return std::nullopt;
}

std::optional<problem> body_decoder::end_pass() {
  // No chunks are an empty body, as a length of 0 is.
  if (const status whole = from_->finish(); !whole && !received_.empty())
    return undecodable(whole.error());
  from_.reset();
  if (decoded_.size() == decoded_bytes_) return std::nullopt;
  CAIRN_CHECK(kept_bytes_max_ == k_first_pass_bytes, "the second pass has more output");
  from_.emplace(format_);
  kept_bytes_max_ = std::exchange(decoded_bytes_, 0);
  decoded_.reserve(kept_bytes_max_);
  read_bytes_ = 0;
  is_behind_ = true;
  return std::nullopt;
}

std::string_view body_decoder::body() const {
  CAIRN_CHECK(is_done(), "the body is not decoded yet");
  return decoded_;
}

std::size_t body_decoder::memory_bytes(bool with_reserved) const {
  if (!from_) return decoded_.size();
  return (with_reserved ? received_.capacity() : received_.size()) + decoded_.capacity() +
         from_->memory_bytes(with_reserved);
}

}  // namespace cairn::net
