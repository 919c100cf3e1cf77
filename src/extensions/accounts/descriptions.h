// The descriptions that owners give to repositories. The extension `namespaces` writes them, and searches read them.
// The functions have the errors and the thread rule of catalog::Snapshot.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "catalog/query/snapshot.h"
#include "catalog/records/key_names.h"

namespace hansa::accounts {

inline constexpr std::string_view description_prefix =
    catalog::key_name::description;  // The name of the repository follows.

struct Description : catalog::RecordBase {
  static const catalog::Codec<Description> codec;
  std::string text;
};

// Returns empty text if the repository has none.
Result<std::string> description_text(catalog::Snapshot& view, std::string_view repository);

// Returns the sorted names of the repositories whose descriptions `matches` accepts. Its error ends the search.
// It examines only the names that start with `name_prefix`.
Result<std::vector<std::string>> find_described(catalog::Snapshot& view, std::string_view name_prefix,
                                                const std::function<Result<bool>(std::string_view)>& matches);

}  // namespace hansa::accounts
