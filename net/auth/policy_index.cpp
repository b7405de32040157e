#include "net/auth/policy_index.hpp"

#include "net/text/scan.hpp"

#include <algorithm>
#include <bit>
#include <bitset>
#include <boost/container/small_vector.hpp>
#include <tuple>

namespace cairn::net {

namespace {

constexpr std::size_t k_word_bits = 64;

// In the key of a pattern, each wildcard is one character. They sort before all others.
constexpr char k_any_part = 1;
constexpr char k_any_text = 2;
constexpr char k_subject_part = 3;

std::string key_of_pattern(std::string_view pattern) {
  const auto take = [&](std::string_view word) {
    const bool found = pattern.starts_with(word);
    if (found) pattern.remove_prefix(word.size());
    return found;
  };
  std::string key;
  while (!pattern.empty()) {
    if (take("**")) {
      key += k_any_text;
    } else if (take("*")) {
      key += k_any_part;
    } else if (take(k_own_name)) {
      key += k_subject_part;
    } else {
      key += pattern.front();
      pattern.remove_prefix(1);
    }
  }
  return key;
}

std::size_t root_of(action what, bool deny) {
  return 2 * static_cast<std::size_t>(what) + (deny ? 1 : 0);
}

/// The file's rules by line, then the cluster's.
std::size_t rank_of(const policy_rule& rule) {
  return rule.in_file() ? rule.line : SIZE_MAX;
}

}  // namespace

/// Tracks all places in the name that a path can reach at once, so nothing causes backtracking.
class policy_index::search {
public:
  /// Rising offsets into the name, up to its size.
  using places = boost::container::small_vector<std::size_t, 64>;

  search(const policy_index& index, const selection& among, const question& asked)
      : index_(index), among_(among), name_(asked.name), or_longer_(asked.or_longer) {}

  [[nodiscard]] const policy_rule* best() const { return best_; }

  void visit(const node& here, const places& before) {
    const auto any = among_.first_in(here.begin, here.end);
    if (!any) return;
    places reached = before;
    for (std::size_t i = 0; i < here.label.size(); ++i) {
      const char symbol = here.label[i];
      const bool takes_all =
          symbol == k_any_text && i + 1 == here.label.size() && here.children.empty();
      if (takes_all || (or_longer_ && reached.back() == name_.size())) return offer(*any);
      step(symbol, reached);
      if (reached.empty()) return;
    }
    if (reached.back() == name_.size()) {
      if (or_longer_) return offer(*any);
      if (*any < here.own_end) offer(*any);
    }
    std::size_t child = 0;
    for (; child < here.initials.size() && here.initials[child] <= k_subject_part; ++child)
      visit(here.children[child], reached);
    std::bitset<256> visited;
    for (const std::size_t at : reached) {
      const auto next =
          at < name_.size() ? here.initials.find(name_[at], child) : std::string::npos;
      if (next == std::string::npos || visited[next]) continue;
      visited[next] = true;
      visit(here.children[next], reached);
    }
  }

private:
  void offer(std::size_t number) {
    const policy_rule& rule = index_.rules_[number];
    if (best_ == nullptr || rank_of(rule) < rank_of(*best_)) best_ = &rule;
  }

  void step(char symbol, places& reached) const {
    if (symbol == k_any_part || symbol == k_any_text) return spread(symbol, reached);
    if (symbol != k_subject_part) return pass(symbol, reached);
    for (const char c : among_.subject_) {
      if (reached.empty() || (or_longer_ && reached.back() == name_.size())) return;
      pass(c, reached);
    }
  }

  void pass(char c, places& reached) const {
    std::size_t kept = 0;
    for (const std::size_t at : reached) {
      if (at < name_.size() && name_[at] == c) reached[kept++] = at + 1;
    }
    reached.resize(kept);
  }

  void spread(char star, places& reached) const {
    places next;
    for (std::size_t at : reached) {
      if (!next.empty() && at <= next.back()) continue;
      next.push_back(at);
      while (at < name_.size() && (star == k_any_text || name_[at] != '/'))
        next.push_back(++at);
    }
    reached = next;
  }

  const policy_index& index_;
  const selection& among_;
  std::string_view name_;
  bool or_longer_;
  const policy_rule* best_ = nullptr;
};

std::optional<std::size_t> policy_index::selection::first_in(std::size_t begin,
                                                             std::size_t end) const {
  if (words_.empty()) return std::nullopt;
  const std::size_t base = std::max(begin - begin % k_word_bits, words_.front().base);
  // A subject with many rules lacks no word, and then needs no search.
  const std::size_t guess = std::min((base - words_.front().base) / k_word_bits, words_.size() - 1);
  auto at = words_.begin() + static_cast<std::ptrdiff_t>(guess);
  if (at->base != base) at = std::ranges::lower_bound(words_, base, {}, &word::base);
  for (; at != words_.end(); ++at) {
    const std::size_t from = std::max(begin, at->base);
    const std::uint64_t bits = at->bits >> (from - at->base);
    if (bits == 0) continue;  // only in the first word
    const std::size_t number = from + static_cast<std::size_t>(std::countr_zero(bits));
    return number < end ? std::optional(number) : std::nullopt;
  }
  return std::nullopt;
}

policy_index::policy_index(std::vector<policy_rule> permissions) {
  std::vector<std::tuple<std::size_t, std::string, std::size_t, policy_rule*>> order;
  order.reserve(permissions.size());
  for (policy_rule& rule : permissions) {
    CAIRN_CHECK(rule.kind == rule_kind::permission, "'{}' has no pattern", rule.text());
    order.emplace_back(root_of(rule.what, rule.deny), key_of_pattern(rule.object), rank_of(rule),
                       &rule);
  }
  std::ranges::sort(order);
  std::vector<std::string> keys;
  keys.reserve(order.size());
  rules_.reserve(order.size());
  for (auto& [root, key, rank, rule] : order) {
    if (roots_.at(root).end == 0) roots_.at(root).begin = keys.size();
    keys.push_back(std::move(key));
    rules_.push_back(std::move(*rule));
    roots_.at(root).end = keys.size();
  }
  for (node& root : roots_) {
    if (root.begin != root.end) root = build(keys, root.begin, root.end, 0);
  }
}

// The keys are sorted, and agree in their first `known` characters.
policy_index::node policy_index::build(const std::vector<std::string>& keys, std::size_t begin,
                                       std::size_t end, std::size_t known) {
  const std::string& first = keys[begin];
  const auto common =
      static_cast<std::size_t>(std::ranges::mismatch(first, keys[end - 1]).in1 - first.begin());
  node made{first.substr(known, common - known), begin, begin, end};
  while (made.own_end < end && keys[made.own_end].size() == common)
    ++made.own_end;
  for (std::size_t from = made.own_end, to = from; from < end; from = to) {
    while (to < end && keys[to][common] == keys[from][common])
      ++to;
    made.initials += keys[from][common];
    made.children.push_back(build(keys, from, to, common));
  }
  return made;
}

policy_index::selection policy_index::select(std::span<const std::size_t> numbers,
                                             std::string_view subject) const {
  const bool is_part = is_stream_name(subject) && !subject.contains('/');
  selection made;
  made.subject_ = subject;
  std::vector<std::uint64_t> bits(rules_.size() / k_word_bits + 1);
  for (const std::size_t number : numbers) {
    const std::string& pattern = rules_.at(number).object;
    if (!is_part && pattern.contains(k_own_name)) continue;
    bits[number / k_word_bits] |= std::uint64_t{1} << (number % k_word_bits);
    made.depth_ = std::max(made.depth_, static_cast<std::size_t>(std::ranges::count(pattern, '/')));
  }
  for (std::size_t i = 0; i < bits.size(); ++i) {
    if (bits[i] != 0) made.words_.push_back({i * k_word_bits, bits[i]});
  }
  return made;
}

const policy_rule* policy_index::find(const selection& among, const question& asked) const {
  const node& root = roots_.at(root_of(asked.what, asked.deny));
  if (root.begin == root.end) return nullptr;
  search walk(*this, among, asked);
  walk.visit(root, search::places(1, 0));
  return walk.best();
}

}  // namespace cairn::net
