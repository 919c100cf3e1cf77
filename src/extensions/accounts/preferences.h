// The repositories that each user has starred or bookmarked, and the number of stars of each repository.
//
//   account/marks/<user id>       {"stars": [names], "bookmarks": [names]}
//   account/stars/<repository>    {"n": number of stars}; absent if there are none
//
// Marks are kept when a repository is deleted, so callers must filter them by existence and by permission.
//
// Thread safety: all methods may be called concurrently. The catalog must outlive the object.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/oci/name.h"
#include "catalog/catalog.h"
#include "catalog/records/key_names.h"

namespace hansa::accounts {

inline constexpr std::size_t max_marks_per_user = 500;  // Of each kind. With the longest names, both fit in a commit.
inline constexpr std::string_view star_count_prefix = catalog::key_name::account_stars;

enum class Mark : std::uint8_t { star, bookmark };

struct Marks {  // Sorted repository names.
  std::vector<std::string> stars;
  std::vector<std::string> bookmarks;
};

// Returns the number in a value below star_count_prefix, or 0 if the value is malformed.
std::uint64_t decode_star_count(std::string_view value);

class Preferences {
 public:
  explicit Preferences(catalog::Catalog& catalog) : catalog_(catalog) {}

  // Sets the mark if it is absent and removes it otherwise. Returns true if it is now set. The caller checks that the
  // user may read the repository. Fails with too_many beyond max_marks_per_user.
  io::Task<Result<bool>> toggle(std::string user, Mark mark, oci::RepositoryName repository);
  // Sets the marks that are absent, as far as the limit allows, and returns their number. Invalid names are skipped.
  io::Task<Result<std::size_t>> add(std::string user, Marks marks);

  // Reads the local view. Pass a barrier first for a current answer.
  Result<Marks> marks_of(std::string_view user);

 private:
  catalog::Catalog& catalog_;
};

}  // namespace hansa::accounts
