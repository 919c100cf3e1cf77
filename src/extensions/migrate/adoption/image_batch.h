// ImageBatch reads the manifests of consecutive entries of an index.json in parallel, and selects the images that can
// be committed together: those that are small and plainly complete. It reports no problems, because the importer visits
// every entry afterwards.
//
// Thread safety: use it from one coroutine.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "catalog/plan/plan_adoption.h"
#include "extensions/migrate/adoption/inventory.h"
#include "extensions/migrate/layout/layout_index.h"

namespace hansa::adoption {

class ImageBatch {
 public:
  using Entries = importer::LayoutAccess::SomeEntries;
  using Read = std::function<io::Task<Result<std::string>>(oci::Digest)>;  // Must verify the digest.
  struct Image {
    oci::Digest digest;
    std::shared_ptr<const oci::Manifest> manifest;
    std::vector<oci::Tag> tags;
  };

  // The references must outlive this object.
  ImageBatch(const Inventory& inventory, const oci::RepositoryName& repository, Read read)
      : inventory_(inventory), repository_(repository), read_(std::move(read)) {}

  // Reads the entries and their children, at most `width` at a time, and selects from them.
  io::Task<void> load(Entries entries, std::size_t width);

  const std::vector<Image>& images() const { return images_; }  // In the order in which the importer visits them.
  const std::vector<catalog::AdoptedBlob>& blobs() const { return blobs_; }  // The distinct blobs of images().
  std::map<oci::Digest, std::string> take_bodies() { return std::move(bodies_); }

 private:
  using MediaTypes = std::map<oci::Digest, std::string>;
  io::Task<void> read_all(const MediaTypes& wanted, std::size_t width);
  void select(const oci::Digest& digest, std::vector<oci::Tag> tags);

  const Inventory& inventory_;
  const oci::RepositoryName& repository_;
  const Read read_;
  std::map<oci::Digest, std::string> bodies_;
  std::map<oci::Digest, std::shared_ptr<const oci::Manifest>> parsed_;
  std::set<oci::Digest> selected_;
  std::set<oci::Digest> selected_blobs_;
  std::vector<Image> images_;
  std::vector<catalog::AdoptedBlob> blobs_;
};

}  // namespace hansa::adoption
