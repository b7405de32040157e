#include "apps/backup/s3/endpoints.hpp"

#include "net/text/scan.hpp"

#include <algorithm>
#include <array>

namespace cairn::s3 {
namespace {

/// S3 allows 1024 bytes for a key. The rest is for our names.
constexpr std::size_t k_folder_bytes_max = 900;

struct partition {
  std::string_view region_start;
  std::string_view domain;
  std::string_view dual_stack_domain;
};

/// The first match counts.
constexpr std::array<partition, 7> k_partitions{{
    {"cn-", "amazonaws.com.cn", "api.amazonwebservices.com.cn"},
    {"eusc-", "amazonaws.eu", "api.amazonwebservices.eu"},
    {"us-iso-", "c2s.ic.gov", "api.aws.ic.gov"},
    {"us-isob-", "sc2s.sgov.gov", "api.aws.scloud"},
    {"eu-isoe-", "cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"},
    {"us-isof-", "csp.hci.ic.gov", "api.aws.hci.ic.gov"},
    {"", "amazonaws.com", "api.aws"},
}};

bool is_label(std::string_view text) {
  return !text.empty() && text.front() != '-' && text.back() != '-' &&
         text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") == std::string_view::npos;
}

/// A wildcard certificate covers only one label, so dots work only without TLS.
bool fits_host_name(std::string_view bucket, bool tls) {
  if (bucket.size() < 3 || bucket.size() > 63) return false;
  if (tls || bucket.ends_with('.')) return is_label(bucket);
  if (net::outbound::url{false, std::string(bucket), 0, {}, {}}.is_ip_address()) return false;
  while (!bucket.empty()) {
    if (!is_label(net::take_until(bucket, "."))) return false;
  }
  return true;
}

result<partition> partition_of(const std::string& region) {
  if (!is_label(region))
    return error{
        errc::invalid_argument,
        fmt::format("invalid AWS region '{}'; for another provider, set AWS_ENDPOINT_URL", region)};
  return *std::ranges::find_if(k_partitions, [&region](const partition& one) {
    return region.starts_with(one.region_start);
  });
}

}  // namespace

result<location> parse_location(std::string_view text) {
  const auto invalid = [](std::string_view why) {
    return error{errc::invalid_argument, std::string(why)};
  };
  if (text.starts_with("arn:")) return invalid("ARNs are not supported: use the name or an alias");
  location found;
  found.bucket = net::take_until(text, "/");
  found.folder = text;
  if (!text.empty() && !text.ends_with('/')) found.folder += '/';
  if (found.bucket.find_first_not_of('.') == std::string::npos || found.bucket.size() > 255 ||
      found.bucket.contains('~') || net::outbound::percent_encoded(found.bucket) != found.bucket)
    return invalid("expected s3://BUCKET/PATH, with a BUCKET of A-Z a-z 0-9 . _ -");
  if (!net::is_utf8(text) || found.folder.size() > k_folder_bytes_max)
    return invalid(fmt::format("expected a PATH of at most {} bytes of UTF-8", k_folder_bytes_max));
  return found;
}

result<net::outbound::url> bucket_url(const settings& chosen, const std::string& bucket) {
  net::outbound::url where{.tls = true, .host = {}, .port = 443, .path = {}, .query = {}};
  if (chosen.s3_endpoint) {
    where = *chosen.s3_endpoint;
    where.path.erase(where.path.find_last_not_of('/') + 1);
  } else {
    const auto part = partition_of(chosen.region);
    if (!part) return part.error();
    where.host = fmt::format("s3{}{}.{}.{}", chosen.fips ? "-fips" : "",
                             chosen.dual_stack ? ".dualstack" : "", chosen.region, part->domain);
  }
  const bool wanted = chosen.style == addressing::virtual_host ||
                      (chosen.style == addressing::automatic && !chosen.s3_endpoint);
  if (wanted && !where.is_ip_address() && fits_host_name(bucket, where.tls)) {
    where.host = fmt::format("{}.{}", bucket, where.host);
  } else {
    where.path += '/' + bucket;
  }
  return where;
}

result<std::string> sts_url(const settings& chosen) {
  if (chosen.sts_endpoint) return chosen.sts_endpoint->origin() + chosen.sts_endpoint->path;
  const auto part = partition_of(chosen.region);
  if (!part) return part.error();
  // GovCloud's ordinary endpoints are its FIPS endpoints.
  const bool fips = chosen.fips && (chosen.dual_stack || !chosen.region.starts_with("us-gov-"));
  return fmt::format("https://sts{}.{}.{}/", fips ? "-fips" : "", chosen.region,
                     chosen.dual_stack ? part->dual_stack_domain : part->domain);
}

}  // namespace cairn::s3
