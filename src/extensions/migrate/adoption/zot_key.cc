#include "extensions/migrate/adoption/zot_key.h"

#include <algorithm>
#include <utility>

namespace hansa::adoption {
namespace {

constexpr std::string_view index_suffix = "/index.json";
constexpr std::string_view marker_suffix = "/oci-layout";
constexpr std::string_view blobs_directory = "/blobs/";

std::optional<ZotKey> key_in(std::string_view repository, ZotKey::Kind kind, const oci::Digest& digest = {}) {
  auto name = oci::RepositoryName::parse(repository);
  if (!name) return std::nullopt;
  return ZotKey{kind, *std::move(name), digest};
}

}  // namespace

std::optional<ZotKey> parse_zot_key(std::string_view key) {
  constexpr auto none = std::string_view::npos;
  if (const std::size_t at = std::min(key.find("/.uploads/"), key.find("/.sync/")); at != none) {
    return key_in(key.substr(0, at), ZotKey::Kind::staging);
  }
  if (key.ends_with(index_suffix)) return key_in(key.substr(0, key.rfind('/')), ZotKey::Kind::index);
  if (key.ends_with(marker_suffix)) return key_in(key.substr(0, key.rfind('/')), ZotKey::Kind::marker);
  const std::size_t blobs = key.rfind(blobs_directory);  // "blobs" may also be part of the repository's name.
  if (blobs == none) return std::nullopt;
  std::string text(key.substr(blobs + blobs_directory.size()));
  std::ranges::replace(text, '/', ':');
  const auto digest = oci::Digest::parse(text);
  if (!digest) return std::nullopt;
  auto parsed = key_in(key.substr(0, blobs), ZotKey::Kind::blob, *digest);
  return parsed && blob_key(parsed->repository, *digest) == key ? parsed : std::nullopt;
}

std::string index_key(const oci::RepositoryName& repository) {
  return repository.text() + std::string(index_suffix);
}

std::string blob_key(const oci::RepositoryName& repository, const oci::Digest& digest) {
  return repository.text() + std::string(blobs_directory) + std::string(to_string(digest.algorithm())) + "/" +
         digest.hex();
}

bool is_placeholder(const oci::Digest& digest, std::uint64_t size) {
  return size == 0 && digest != oci::Digest::compute(digest.algorithm(), ConstBytes());
}

}  // namespace hansa::adoption
