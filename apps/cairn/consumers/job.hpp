#pragma once
// What the command of `cairn work` gets for a record, and what its ack says. Pure.

#include "net/client/subscription.hpp"

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cairn::cli {

/// Linux refuses to start a program with a variable of more than 128 KiB.
inline constexpr std::size_t k_job_key_bytes_max = std::size_t{64} * 1024;
/// A node keeps no more of an error.
inline constexpr std::size_t k_job_error_bytes_max = 512;

enum class job_format : std::uint8_t { raw, text, ndjson };

/// The standard input. It ends with a newline, except for a binary value, which stays exact.
[[nodiscard]] std::string job_input(const net::stored_record& record, job_format format);

/// `inherited` ("NAME=value") with the CAIRN_WORK_... variables of the lease's first record.
[[nodiscard]] std::vector<std::string> job_environment(std::vector<std::string> inherited,
                                                       std::string_view subscription,
                                                       const net::lease& lease);

/// "exit status 3: " and as much of the end of `errors` as fits into k_job_error_bytes_max.
[[nodiscard]] std::string job_error(std::string_view cause, std::string_view errors);

}  // namespace cairn::cli
