#include "net/text/spelling.hpp"

#include <algorithm>
#include <numeric>
#include <vector>

namespace cairn::net {

std::size_t spelling_distance(std::string_view a, std::string_view b) {
  std::vector<std::size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), std::size_t{0});
  for (std::size_t i = 0; i < a.size(); ++i) {
    std::size_t diagonal = row[0]++;
    for (std::size_t j = 0; j < b.size(); ++j) {
      const auto changed = diagonal + (a[i] == b[j] ? 0 : 1);
      diagonal = row[j + 1];
      row[j + 1] = std::min({changed, row[j] + 1, row[j + 1] + 1});
    }
  }
  return row.back();
}

std::string nearest_name(std::string_view word, std::span<const std::string> names) {
  // Short words are similar to everything.
  const std::size_t most = std::clamp<std::size_t>(word.size() / 3, 1, 3);
  std::size_t least = most + 1;
  std::string best;
  for (const std::string& name : names) {
    if (word.size() > name.size() + most) continue;  // also bounds the work for a client's word
    std::size_t distance = spelling_distance(word, name);
    if (distance == 2 && std::ranges::is_permutation(word, name)) distance = 1;  // a swap
    if (word.size() > 3 && name.starts_with(word)) distance = std::min(distance, most);
    if (distance >= least) continue;
    least = distance;
    best = name;
  }
  return best;
}

}  // namespace cairn::net
