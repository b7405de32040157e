#pragma once
// Parses the query of a request. Unknown and duplicate parameters are errors; `where` may repeat.

#include "net/http/problem.hpp"
#include "net/text/scan.hpp"

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cairn::net {

/// Parameters by name. Handlers take the ones they know; refuse_unknown() rejects the rest.
class query_reader {
public:
  static constexpr std::size_t k_parameters_max = 16;

  query_reader() = default;
  query_reader(const query_reader&) = delete;
  query_reader& operator=(const query_reader&) = delete;

  /// Splits and decodes `query`. 400 for duplicates and malformed escapes, naming the parameter.
  [[nodiscard]] std::optional<problem> parse(std::string_view query);

  /// Lets the parameter `other` stand for `name`, if its value is a number and `name` is not given.
  void accept_number_as(std::string_view name, std::string_view other);

  /// Returns the value and marks the parameter as known. Valid as long as this reader, which `name`
  /// must outlive.
  [[nodiscard]] std::optional<std::string_view> take(std::string_view name);

  /// Parses the parameter `name`, if given, into `out`. 400 if it is not an integer from low to
  /// high.
  [[nodiscard]] std::optional<problem> take_number(std::string_view name, std::uint64_t low,
                                                   std::uint64_t high, std::uint64_t& out);

  /// The values of `where`, in their order. Only in these does a plus mean a space, as URL builders
  /// write it: names and times have real ones.
  [[nodiscard]] std::vector<std::string> take_conditions();

  /// For a parameter that the caller refuses with a message of its own: true if it is given.
  /// refuse_unknown() then does not offer it.
  [[nodiscard]] bool has_unsupported(std::string_view name);

  /// 400 if a parameter was not taken, naming it and what may have been meant.
  [[nodiscard]] std::optional<problem> refuse_unknown() const;

private:
  [[nodiscard]] std::optional<problem> add_condition(std::string encoded);

  struct parameter {
    std::string_view name;
    std::string_view value;
    bool taken = false;
  };
  std::array<parameter, k_parameters_max> parameters_;
  std::size_t count_ = 0;
  std::array<std::string_view, 2 * k_parameters_max> known_;  // by take(), given or not; may repeat
  std::size_t known_count_ = 0;
  std::string decoded_;
  std::vector<std::string> conditions_;
};

}  // namespace cairn::net
