// Tells operators what resolve_name() decides, and why. Nothing here asks an upstream or changes anything.
//
// The functions fail like the catalog's reads. Thread safety: they may be called from any thread.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "catalog/catalog.h"
#include "catalog/mode.h"
#include "extensions/mirror/kinds/answers.h"
#include "extensions/mirror/name_resolution.h"

namespace hansa::mirror::kinds {

inline constexpr std::size_t max_listed_names = 10;  // In one sentence.
inline constexpr std::size_t max_caches_per_page = 50;
inline constexpr std::size_t max_kinds_per_page = 1000;  // Including the hosted ones, which are not listed.

// Returns a text such as "a, b, c and 5 more".
std::string list_names(std::vector<std::string> names);

answers::KindExplanation explain_name(const Upstreams& upstreams, const oci::RepositoryName& name,
                                      const catalog::NameState& state, const catalog::Mode& mode);

// Lists the caches whose names follow `after`, including empty ones.
Result<answers::CachePage> list_caches(catalog::Snapshot& view, const Upstreams& upstreams, const std::string& after);

// Returns sentences that say which names the on-demand rules leave out. Each has a remedy. A polling rule reports its
// own in periodic::Tally::skips.
io::Task<Result<std::vector<std::string>>> list_skips(catalog::Catalog& catalog, const Upstreams& upstreams);

}  // namespace hansa::mirror::kinds
