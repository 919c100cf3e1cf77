#include "bucket/object.h"

#include <fmt/core.h>

#include "bucket/checksums.h"

#include "base/strings.h"

namespace hansa::bucket {
namespace {

constexpr std::size_t random_key_bytes = 16;
constexpr std::string_view own_directory = "_hansa/";
constexpr std::string_view objects_directory = "/objects/";
constexpr std::string_view checksums_suffix = ".crc";

}  // namespace

std::string objects_prefix(std::string_view cluster_id) {
  return std::string(own_directory).append(cluster_id).append(objects_directory);
}

// The random part comes first, because providers partition their load by key prefix.
std::string new_object_key(std::string_view cluster_id, std::uint64_t tick, io::Random& random) {
  return fmt::format("{}{}-{}", objects_prefix(cluster_id), random.hex(random_key_bytes), tick);
}

std::optional<std::uint64_t> tick_of_key(std::string_view key) {
  if (!key.starts_with(own_directory)) return std::nullopt;
  key = content_key(key).substr(own_directory.size());
  const std::size_t slash = key.find('/');
  if (slash == std::string_view::npos || !key.substr(slash).starts_with(objects_directory)) return std::nullopt;
  key.remove_prefix(slash + objects_directory.size());
  const std::size_t dash = key.find_first_not_of("0123456789abcdef");
  if (dash != 2 * random_key_bytes || key[dash] != '-') return std::nullopt;
  return strings::parse_number<std::uint64_t>(key.substr(dash + 1));
}

std::string checksums_key(std::string_view key) {
  return std::string(key).append(checksums_suffix);
}

bool has_checksums_object(std::string_view checksums) {
  return checksums == checksums_in_object;
}

std::string_view content_key(std::string_view key) {
  if (key.ends_with(checksums_suffix)) key.remove_suffix(checksums_suffix.size());
  return key;
}

}  // namespace hansa::bucket
