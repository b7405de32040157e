#include "apps/backup/s3/s3_store.hpp"

#include "apps/backup/s3/endpoints.hpp"
#include "apps/backup/s3/requests.hpp"
#include "storage/base/text.hpp"

namespace cairn::s3 {
namespace {

constexpr std::chrono::milliseconds k_exit_timeout{500};
/// Bounds the memory and time of a list whose pages never end.
constexpr std::size_t k_listed_objects_max = 10'000'000;

/// What the stores of one folder share.
struct bucket_access {
  location where;
  settings chosen;
  std::shared_ptr<credentials> keys;
  std::shared_ptr<storage::silence_watch> watch = std::make_shared<storage::silence_watch>();
};

class s3_store final : public storage::object_store {
public:
  s3_store(const bucket_access& to, const std::atomic<bool>& stop)
      : where_(to.where), client_(where_.bucket, to.chosen, to.keys, to.watch, stop) {}

  status put(const std::string& name, std::string_view bytes) override {
    CAIRN_CHECK(bytes.size() <= storage::k_object_bytes_max, "{} bytes", bytes.size());
    const auto answer = client_.call(
        {.method = "PUT",
         .key = key_for(name),
         .fields = {{"content-type", "application/octet-stream"}, checksum_field(bytes)},
         .body = bytes});
    if (!answer) return about(name, answer.error());
    return {};
  }

  result<shared_bytes> get(const std::string& name) override {
    auto answer = client_.call({"GET", key_for(name)});
    if (!answer) return about(name, answer.error());
    return shared_bytes::from(std::move(answer->body));
  }

  result<shared_bytes> get_range(const std::string& name, std::uint64_t first,
                                 std::uint64_t size_bytes) override {
    check_range(first, size_bytes);
    const std::uint64_t end = first + size_bytes;
    auto answer = client_.call({.method = "GET",
                                .key = key_for(name),
                                .fields = {{"range", fmt::format("bytes={}-{}", first, end - 1)}}});
    if (answer.code() == errc::offset_not_written) return too_short(name, end);
    if (!answer) return about(name, answer.error());
    // A server may send the whole object. Some send only the range, but with the status 200.
    const auto range = answer->field("content-range");
    if (range ? !range->starts_with(fmt::format("bytes {}-", first)) : answer->status == 206)
      return failure(errc::io_error, name, "the server sent another range");
    const std::uint64_t skipped = range ? 0 : first;
    if (answer->body.size() < skipped + size_bytes) {
      if (range || answer->field("etag")) return too_short(name, end);
      return failure(errc::io_error, name,
                     fmt::format("the answer is no object. {}", k_not_the_bucket));
    }
    return shared_bytes::from(std::move(answer->body)).slice(skipped, size_bytes);
  }

  result<storage::object_list> list(const std::string& prefix) override {
    return list_where(prefix, is_name);
  }

  // The first version of ListObjects, because every server has it.
  result<storage::object_list> list_where(const std::string& prefix, path_filter is_wanted) {
    unsigned_request request{
        .method = "GET", .query = {{"encoding-type", "url"}, {"prefix", where_.folder + prefix}}};
    storage::object_list found;
    std::string marker;
    for (std::size_t count = 0; count < k_listed_objects_max;) {
      const auto answer = client_.call(request);
      if (!answer) return about(prefix, answer.error());
      const auto page = parse_object_page(answer->body);
      if (!page || (page->truncated && page->next_marker <= marker))
        return failure(errc::io_error, prefix,
                       "malformed list of objects; is the endpoint that of the S3 API?");
      for (const auto& [key, facts] : page->objects) {
        if (!key.starts_with(where_.folder + prefix)) continue;
        const std::string name = key.substr(where_.folder.size());
        if (is_wanted(name)) found[name] = facts;
      }
      if (!page->truncated) return found;
      count += std::max<std::size_t>(page->objects.size(), 1);
      request.query["marker"] = marker = page->next_marker;
    }
    return failure(errc::io_error, prefix,
                   fmt::format("more than {} objects; use another path", k_listed_objects_max));
  }

  status remove(const std::string& name) override {
    const auto answer = client_.call({"DELETE", key_for(name)});
    if (answer.code() == errc::not_found) return {};
    if (!answer) return about(name, answer.error());
    saw_marker_ |= answer->field("x-amz-delete-marker") == "true";
    // Some servers answer 200, but so does a proxy that has not passed the request on.
    if (answer->status == 204 || get_range(name, 0, 1).code() == errc::not_found) return {};
    return failure(errc::io_error, name,
                   fmt::format("the deletion is not confirmed. {}", k_not_the_bucket));
  }

  status remove_at_exit(const std::string& name) override {
    const auto answer = client_.call_once({"DELETE", key_for(name)}, k_exit_timeout);
    if (!answer) return failure(errc::unavailable, name, answer.error().detail);
    if (answer->status / 100 == 2 || parse_refusal(*answer).code == "NoSuchKey") return {};
    return failure(errc::io_error, name, parse_refusal(*answer).text());
  }

  // The key may lack the permission to ask, but a deletion shows it too. A version id does not:
  // Cloudflare R2 gives one for each upload, and keeps no versions.
  bool keeps_versions() override {
    if (saw_marker_) return true;
    const auto answer = client_.call({.method = "GET", .query = {{"versioning", ""}}});
    return answer && parse_versioning(answer->body).value_or(false);
  }

  [[nodiscard]] std::string describe(std::string_view name) const override {
    // Listed names are other people's text.
    return fmt::format("s3://{}/{}{}", where_.bucket, where_.folder, clean_text(name));
  }

private:
  [[nodiscard]] std::string key_for(const std::string& name) const {
    check_name(name);
    return where_.folder + name;
  }

  [[nodiscard]] error about(std::string_view name, const error& cause) const {
    return failure(cause.code, name, cause.detail);
  }

  const location where_;
  bucket_client client_;
  bool saw_marker_ = false;
};

class s3_target final : public storage::object_target {
public:
  s3_target(std::string_view path, bucket_access to) : path_(path), to_(std::move(to)) {}

  result<std::unique_ptr<storage::object_store>> open(patience how) override {
    bucket_access to = to_;
    to.chosen.is_urgent = how == patience::client_waits;
    if (to.chosen.is_urgent) to.chosen.attempts_max = std::min(to.chosen.attempts_max, 2);
    return {std::make_unique<s3_store>(to, stop_)};
  }
  void interrupt() override { stop_ = true; }
  [[nodiscard]] std::uint64_t silence_ms() const override {
    return static_cast<std::uint64_t>(to_.watch->longest().count());
  }
  [[nodiscard]] std::size_t threads_max() const override { return 64; }
  [[nodiscard]] std::string name() const override { return "s3://" + path_; }

private:
  const std::string path_;
  const bucket_access to_;
  std::atomic<bool> stop_ = false;
};

result<bucket_access> access_to(std::string_view path, const variables& lookup) {
  const auto invalid = [path](const error& cause) {
    return error{errc::invalid_argument, fmt::format("s3://{}: {}", path, cause.detail)};
  };
  auto where = parse_location(path);
  if (!where) return invalid(where.error());
  auto chosen = load_settings(lookup);
  if (!chosen) return invalid(chosen.error());
  if (const auto url = bucket_url(*chosen, where->bucket); !url) return invalid(url.error());
  return bucket_access{*std::move(where), *chosen, std::make_shared<credentials>(*chosen, lookup)};
}

}  // namespace

result<std::unique_ptr<storage::object_store>> open_store(std::string_view path,
                                                          const variables& lookup,
                                                          const std::atomic<bool>& stop) {
  const auto to = access_to(path, lookup);
  if (!to) return to.error();
  return {std::make_unique<s3_store>(*to, stop)};
}

result<storage::object_list> list_tree(std::string_view path, const variables& lookup,
                                       const std::atomic<bool>& stop, path_filter is_wanted) {
  const auto to = access_to(path, lookup);
  if (!to) return to.error();
  return s3_store(*to, stop).list_where("", is_wanted);
}

result<std::shared_ptr<storage::object_target>> open_bucket(std::string_view path,
                                                            const variables& lookup) {
  auto to = access_to(path, lookup);
  if (!to) return to.error();
  return {std::make_shared<s3_target>(path, *std::move(to))};
}

}  // namespace cairn::s3
