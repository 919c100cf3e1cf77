#include "extensions/mirror/images/synced_times.h"

#include <algorithm>

#include "base/io/wait.h"
#include "base/oci/attachment.h"
#include "catalog/query/repository_kind.h"
#include "net/upstream/guessed_time.h"
#include "registry/plane/whole_blob.h"

namespace hansa::mirror {
namespace {

std::string listing_key(const MirroredRepository& target) {
  return target.name() + " " + target.source.repository.text();
}

}  // namespace

io::Task<void> SyncedTimes::note_listing(MirroredRepository target, Tags listed) {
  const auto previous = listings_.find(listing_key(target));
  if (previous && previous->tags == listed) co_return;
  Listing listing{listed, io::unix_ms(context_.ports.catalog.wall_time())};
  const std::size_t bytes = co_await io::blocking(io::Pool::maintenance, [&] {
    if (previous) std::ranges::set_difference(*listed, *previous->tags, std::back_inserter(listing.added));
    std::erase_if(listing.added, [](const oci::Tag& tag) { return oci::has_digest_form(tag); });
    std::size_t sum = sizeof(Listing);
    for (const oci::Tag& tag : *listed) sum += sizeof(tag) + tag.text().size();
    return sum;
  });
  listings_.put(listing_key(target), std::make_shared<const Listing>(std::move(listing)), bytes);
}

io::Task<Result<std::optional<oci::PushTime>>> SyncedTimes::time_of(MirroredRepository target, oci::Tag tag,
                                                                    oci::Digest digest) {
  const auto listing = listings_.find(listing_key(target));
  const bool is_added = listing && std::ranges::binary_search(listing->added, tag);
  const bool is_newest = tag.text() == "latest" || (is_added && listing->added.size() == 1);
  HANSA_CO_TRY(const auto stored, context_.ports.catalog.read(&catalog::Snapshot::manifest, target.local, digest));
  HANSA_CO_TRY(const bool is_cache, context_.ports.catalog.read(catalog::is_cache, target.local));
  if (is_cache || is_newest || !stored || oci::subject_of(tag.text(), digest)) co_return std::optional<oci::PushTime>();

  HANSA_CO_TRY(const Document image, co_await manifests_.read(target.local, *stored));
  const auto read = [&](oci::Descriptor part) -> io::Task<Result<std::string>> {
    HANSA_CO_TRY(const auto child,
                 context_.ports.catalog.read(&catalog::Snapshot::manifest, target.local, part.digest));
    if (!child && oci::manifest_kind(part.media_type)) co_return std::string();  // The rule omits this platform.
    co_return co_await registry::read_whole_blob(context_.ports.plane, target.local, part.digest,
                                                 upstream::max_dated_part_bytes);
  };
  oci::PushTime guess = co_await upstream::guess_push_time(*image.manifest, read);
  if (guess.wall_ms == 0 && is_added) guess.wall_ms = listing->seen_ms - 1;  // A guess must precede the arrival.
  co_return std::optional(guess);
}

}  // namespace hansa::mirror
