#include "extensions/sites/copy/repair.h"

#include <fmt/core.h>

#include "base/io/wait.h"
#include "extensions/sites/copy/download.h"
#include "extensions/sites/state/items.h"

namespace hansa::sites {

io::Task<Result<void>> BlobRepair::run() {
  const Damage now = co_await io::blocking(io::Pool::metadata, [this] { return ports_.damage(); });
  const Damage before = std::exchange(seen_, now);
  if (now.blobs > 0 && (now.blobs != before.blobs || now.since_scrub < before.since_scrub)) must_search_ = true;
  if (must_search_) HANSA_CO_RETURN_IF_ERROR(co_await find_lost());
  Result<void> outcome;
  for (const auto& [name, digest] : Blobs(lost_)) {
    const Result<void> fetched = co_await fetch(name, digest);
    if (!fetched && fetched.error().code == ErrorCode::cancelled) co_return fetched;
    if (!fetched) outcome = Error(fetched.error()).with_context(name.text() + "@" + digest.text());
    if (fetched) lost_.erase({name, digest});
    lost_count_ = lost_.size();
  }
  co_return outcome;
}

std::string BlobRepair::problem() const {
  if (lost_count_ == 0) return {};
  return fmt::format(
      "has lost {} blobs, which it tries to fetch from the other sites; if this lasts, its log says why, "
      "and `hansa scrub` lists them",
      lost_count_.load());
}

// Returns the bodies, configurations and layers of the next page of manifests.
Result<BlobRepair::Blobs> BlobRepair::read_pushed_blobs(catalog::RecordScan& manifests, catalog::Snapshot& view) {
  Blobs blobs;
  HANSA_TRY(const auto page, manifests.next(view));
  for (const meta::KeyValue& stored : page) {
    HANSA_TRY(const Json value, read_value(view, stored.key));
    if (value.is_null()) continue;
    HANSA_TRY(const ImageKey image, parse_image_key(stored.key));
    HANSA_TRY(const auto references, view.references(image.repository, image.digest));
    blobs.emplace(image.repository, image.digest);
    if (!references) continue;
    for (const oci::Digest& blob : references->blobs) blobs.emplace(image.repository, blob);
  }
  return blobs;
}

io::Task<Result<void>> BlobRepair::find_lost() {
  for (catalog::RecordScan manifests(catalog::prefix_of(catalog::Shared::manifest)); !manifests.done();) {
    const auto read = [&manifests](catalog::Snapshot& view) { return read_pushed_blobs(manifests, view); };
    HANSA_CO_TRY(const Blobs blobs, co_await ports_.catalog.read_view(io::Pool::query, read));
    for (const auto& [name, digest] : blobs) {
      if (lost_.size() >= max_lost_blobs) co_return {};
      HANSA_CO_TRY(const bool is_available, co_await ports_.plane.is_available(name, digest));
      if (!is_available) lost_.emplace(name, digest);
      lost_count_ = lost_.size();
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(io::Duration::zero()));  // Ends the search if the node stops.
  }
  must_search_ = false;
  co_return {};
}

// Also succeeds if the blob has been deleted or has returned by another way.
io::Task<Result<void>> BlobRepair::fetch(oci::RepositoryName name, oci::Digest digest) {
  HANSA_CO_TRY(const auto present, ports_.catalog.read(&catalog::Snapshot::blob, name, digest));
  HANSA_CO_TRY(const bool is_available, co_await ports_.plane.is_available(name, digest));
  if (!present || is_available) co_return {};
  // The link must not bring back a blob that was deleted during the download.
  const auto unless_deleted = [&](catalog::Planner link) -> catalog::Planner {
    return [&, link](const catalog::Planning& planning) -> Result<catalog::Plan> {
      HANSA_TRY(const auto blob, planning.view.blob(name, digest));
      if (!blob) return refusal("the blob was deleted meanwhile");
      return link(planning);
    };
  };
  HANSA_CO_TRY(const auto links, links_.all());
  Result<void> fetched;
  for (const Link& link : links) {
    fetched = co_await download_blob(link, {name, digest, [] { return Result<void>(); }, unless_deleted});
    if (!fetched) continue;
    ports_.log.info("fetched a lost blob from another site", {{"digest", digest.text()}, {"peer", link.site.name}});
    break;
  }
  co_return fetched;
}

}  // namespace hansa::sites
