// A repository is either *hosted* or a *cache* (ADR 114). The record kind/<name> stores which. The commit of the
// repository's first manifest writes the record, and the record outlasts the content.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "catalog/records/records.h"

namespace hansa::catalog {

enum class RepositoryKind : std::uint8_t {
  hosted,  // The content was pushed, imported, promoted or polled. It is never evicted, and standbys copy it.
  cache,   // The content was fetched for pulls. It may be evicted, has no history, and takes no pushes.
};

constexpr std::string_view name_of(RepositoryKind kind) {
  return kind == RepositoryKind::cache ? "cache" : "hosted";
}

namespace keys {
std::string repository_kind(const oci::RepositoryName& name);
}  // namespace keys

struct KindRecord : RecordBase {
  static const Codec<KindRecord> codec;
  RepositoryKind kind = RepositoryKind::hosted;
  // An administrator has changed the kind of existing content. The other records of the repository were not rewritten,
  // so a consumer of the change feed must read them again.
  bool converted = false;

  // The remaining fields are set only for a cache.
  std::string upstream;  // The upstream::Client::name() of its first image.
  // A rule that does not name the repository, such as `**`, has filled it. A namespace of that name ends such a cache,
  // because a stranger may have supplied the images.
  bool by_wildcard = false;
  bool dropping = false;  // Its removal has begun (plan_drop_cache()).
};

}  // namespace hansa::catalog
