// ImageReader builds the results for one repository from its entry and its rows. The caller has checked the permission.
// The methods fail with the errors of RowReader and Budget.
//
// Thread safety: not thread-safe. The arguments of the constructor must outlive the object.
#pragma once

#include <cstddef>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "extensions/search/budget.h"
#include "extensions/search/image_tree.h"
#include "extensions/search/search.h"
#include "extensions/search/selection.h"

namespace hansa::search {

// For one manifest, only the first ones are reported. The distribution API lists all of them.
inline constexpr std::size_t max_reported_referrers = 1000;
inline constexpr std::size_t max_reported_signatures = 100;

class ImageReader {
 public:
  ImageReader(meta::sqlite::Connection& connection, const RepositoryEntry& repository, const Detail& detail,
              Budget& budget)
      : rows_(connection), summary_(connection), repository_(repository), detail_(detail), budget_(budget) {}

  // Returns the row to which a tag or a digest leads, or nullopt.
  Result<std::optional<ManifestRow>> resolve(const std::string& reference);
  // The tree refers to `root` and to this reader.
  Result<ImageTree> tree(const ManifestRow& root);
  // `tag` is null for an image that was requested by its digest. If `matching` is not null and does not contain the
  // root, the image has only the manifests that it contains.
  Result<Image> image(const ManifestRow& root, const TagEntry* tag, const ManifestSet* matching = nullptr);
  Result<Image> image(const TagEntry& tag, const ManifestSet* matching = nullptr);
  Result<Repository> repository();  // Without the rank and the caller's marks.
  Result<std::vector<Referrer>> referrers(std::string_view digest);

 private:
  struct Document {
    Summary summary;
    Extras extras;
  };
  Result<Document> document(const ManifestRow& row, bool with_extras);
  Result<Manifest> manifest(const Leaf& leaf, Document document);
  Result<std::vector<Signature>> signatures(std::string_view digest);

  RowReader rows_;
  SummaryRows summary_;
  const RepositoryEntry& repository_;
  const Detail detail_;
  Budget& budget_;
  std::list<ManifestRow> children_;
};

}  // namespace hansa::search
