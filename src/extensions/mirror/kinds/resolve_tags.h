// Settles stale tags (stale_tags.h), for `hansa sync resolve`. It changes which upstream a tag follows, and never the
// tag's image. Repeating an interrupted request completes it.
//
// Thread safety: as for the catalog.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/oci/glob.h"
#include "catalog/catalog.h"
#include "extensions/mirror/kinds/answers.h"
#include "extensions/mirror/settings.h"

namespace hansa::mirror::kinds {

enum class TagChoice : std::uint8_t {
  upstream,  // The tag follows the first rule that reaches its repository.
  keep,      // The tag stays as it is, and the status no longer names it.
};

struct ResolveRequest {
  oci::Glob repositories;
  std::optional<oci::Glob> tags = std::nullopt;  // nullopt selects all.
  TagChoice choice = TagChoice::keep;
  bool confirmed = false;  // Otherwise nothing changes.
  // Such a tag is never handed to an upstream. Null means that there are none.
  std::function<bool(const oci::RepositoryName&, const oci::Tag&, const oci::Digest&)> is_immutable = nullptr;
};

// Calls `report`, which may be null, with a line for each tag that has changed, would change or was refused. The totals
// count tags. Fails like the catalog.
io::Task<Result<answers::KindChangeTotals>> resolve_tags(catalog::Catalog& catalog, const Upstreams& upstreams,
                                                         const ResolveRequest& request,
                                                         std::function<void(const std::string&)> report);

}  // namespace hansa::mirror::kinds
