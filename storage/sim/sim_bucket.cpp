#include "storage/sim/sim_bucket.hpp"

namespace cairn::testing {

class sim_bucket::client final : public storage::object_store {
public:
  explicit client(sim_bucket& bucket) : bucket_(bucket) {}

  status put(const std::string& name, std::string_view bytes) override {
    check_name(name);
    if (bucket_.faults_.full) return failure(errc::disk_full, name, "the bucket is full");
    return bucket_.request_change({name, std::string(bytes)});
  }

  result<shared_bytes> get(const std::string& name) override {
    return read(name, 0, std::string::npos);
  }

  result<shared_bytes> get_range(const std::string& name, std::uint64_t first,
                                 std::uint64_t size_bytes) override {
    check_range(first, size_bytes);
    auto bytes = read(name, first, size_bytes);
    if (bytes && bytes->size() < size_bytes) return too_short(name, first + size_bytes);
    return bytes;
  }

  result<storage::object_list> list(const std::string& prefix) override {
    if (auto up = bucket_.begin_request(); !up) return up.error();
    storage::object_list found;
    for (const auto& [name, stored] : bucket_.objects_) {
      if (name.starts_with(prefix)) found[name] = {stored.bytes.size(), stored.modified_ms};
    }
    return found;
  }

  status remove(const std::string& name) override {
    check_name(name);
    return bucket_.request_change({name, std::nullopt});
  }

  [[nodiscard]] std::string describe(std::string_view name) const override {
    return fmt::format("sim://{}", name);
  }

private:
  result<shared_bytes> read(const std::string& name, std::uint64_t first, std::uint64_t count) {
    check_name(name);
    if (auto up = bucket_.begin_request(); !up) return up.error();
    const auto found = bucket_.objects_.find(name);
    if (found == bucket_.objects_.end()) return failure(errc::not_found, name, "no such object");
    const std::string& whole = found->second.bytes;
    std::string bytes = whole.substr(std::min<std::uint64_t>(first, whole.size()), count);
    if (!bytes.empty() && bucket_.strikes(bucket_.faults_.wrong_bytes_one_in))
      bucket_.flip_bit(bytes);
    return shared_bytes::from(std::move(bytes));
  }

  sim_bucket& bucket_;
};

std::unique_ptr<storage::object_store> sim_bucket::open() {
  return std::make_unique<client>(*this);
}

void sim_bucket::settle() {
  for (change& one : std::exchange(late_, {}))
    apply(std::move(one));
}

void sim_bucket::lose(const std::string& name) {
  CAIRN_CHECK(objects_.erase(name) == 1, "no object {}", name);
}

void sim_bucket::damage(const std::string& name) {
  CAIRN_CHECK(objects_.contains(name), "no object {}", name);
  flip_bit(objects_[name].bytes);
}

const std::string* sim_bucket::find(const std::string& name) const {
  const auto found = objects_.find(name);
  return found == objects_.end() ? nullptr : &found->second.bytes;
}

std::vector<std::string> sim_bucket::names() const {
  std::vector<std::string> all;
  all.reserve(objects_.size());
  for (const auto& [name, stored] : objects_)
    all.push_back(name);
  return all;
}

bool sim_bucket::strikes(std::uint64_t one_in) {
  return one_in != 0 && world_.random_u64() % one_in == 0;
}

status sim_bucket::begin_request() {
  if (faults_.delay_ms != 0) world_.advance_ms(1 + world_.random_u64() % faults_.delay_ms);
  if (faults_.down || strikes(faults_.refused_one_in))
    return error{errc::unavailable, "the simulated bucket is down"};
  if (!late_.empty() && strikes(8)) settle();
  return {};
}

status sim_bucket::request_change(change wanted) {
  if (auto up = begin_request(); !up) return up;
  if (wanted.bytes && strikes(faults_.forgotten_one_in)) return {};
  if (strikes(faults_.late_one_in)) {
    late_.push_back(std::move(wanted));
    return error{errc::unavailable, "the simulated bucket is too slow"};
  }
  apply(std::move(wanted));
  if (strikes(faults_.answer_lost_one_in))
    return error{errc::unavailable, "the simulated bucket's answer was lost"};
  return {};
}

void sim_bucket::apply(change wanted) {
  if (wanted.bytes) {
    objects_[wanted.name] = {*std::move(wanted.bytes), world_.now_ms()};
  } else {
    objects_.erase(wanted.name);
  }
}

void sim_bucket::flip_bit(std::string& bytes) {
  CAIRN_CHECK(!bytes.empty(), "an empty object has no bits");
  const std::uint64_t bit = world_.random_u64() % (bytes.size() * 8);
  bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (1 << (bit % 8)));
}

}  // namespace cairn::testing
