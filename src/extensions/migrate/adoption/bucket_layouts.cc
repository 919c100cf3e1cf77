#include "extensions/migrate/adoption/bucket_layouts.h"

#include <algorithm>
#include <memory>
#include <set>
#include <span>
#include <vector>

#include "base/io/wait.h"
#include "catalog/bucket/verify.h"
#include "catalog/plan/plan_adoption.h"
#include "extensions/migrate/adoption/zot_key.h"
#include "extensions/migrate/layout/importer.h"

namespace hansa::adoption {

Error BucketLayouts::classify(Error error) {
  using enum ErrorCode;
  if (error.code == not_found || error.code == too_large || error.code == corrupt) return error;
  if (!outage_) outage_ = object_store::as_outage(std::move(error));
  return *outage_;
}

Error BucketLayouts::no_copy(const oci::RepositoryName& repository, const oci::Digest& digest, bool any_damaged) const {
  const std::string location = work_.location(blob_key(repository, digest));
  if (any_damaged) return make_error(ErrorCode::corrupt, location + ": no copy of the content matches the digest");
  const bool placeholder = work_.inventory.contains(repository, digest);
  return make_error(ErrorCode::not_found,
                    location + (placeholder ? ": an empty placeholder whose content no repository has" : ": missing"));
}

io::Task<Result<std::string>> BucketLayouts::read(std::string key, std::size_t limit) {
  if (outage_) co_return *outage_;
  auto text = co_await object_store::read_object(work_.objects(), std::move(key), limit);
  if (!text) co_return classify(std::move(text).error());
  co_return text;
}

io::Task<Result<void>> BucketLayouts::submit(catalog::Planner planner) {
  auto done = co_await work_.ports.catalog.submit(std::move(planner), catalog::Weight::heavy);
  if (done) co_return Result<void>{};
  const ErrorCode code = done.error().code;
  if (code == ErrorCode::invalid || code == ErrorCode::missing_reference) co_return done.error();
  co_return classify(done.error());
}

io::Task<Result<std::string>> BucketLayouts::read_index(importer::OciLayout layout) {
  return read(work_.ports.stores.at(work_.store).zot_prefix + index_key(layout.repository), importer::max_index_file);
}

// zot appends to index.json.
importer::LayoutAccess::Entries BucketLayouts::in_order_of_push(const importer::LayoutIndex& index,
                                                                const importer::OciLayout&) {
  Entries entries(index.entries.begin(), index.entries.end());
  std::ranges::sort(entries, {}, [](const auto& entry) { return entry.second.row; });
  return entries;
}

io::Task<Result<std::string>> BucketLayouts::read_manifest(importer::OciLayout layout, oci::Digest digest) {
  const auto copies = work_.inventory.copies_of(digest);
  for (const catalog::BucketObject& copy : copies) {
    auto body = co_await read(copy.key, oci::max_manifest_size);
    if (outage_) co_return *outage_;
    if (!body && body.error().code == ErrorCode::too_large) co_return body;
    auto matches = [&body, &digest] { return oci::Digest::compute(digest.algorithm(), as_bytes(*body)) == digest; };
    if (!body || !co_await io::blocking(io::Pool::maintenance, std::move(matches))) continue;
    manifests_.insert_or_assign(digest, copy);
    co_return body;
  }
  co_return no_copy(layout.repository, digest, !copies.empty());
}

io::Task<bool> BucketLayouts::is_absent(importer::OciLayout layout, oci::Digest digest) {
  co_return !work_.inventory.contains(layout.repository, digest);
}

io::Task<Result<catalog::BucketObject>> BucketLayouts::choose_copy(oci::RepositoryName repository,
                                                                   oci::Descriptor blob) {
  const auto copies = work_.inventory.copies_of(blob.digest);
  const auto fitting = std::ranges::find(copies, blob.size, &catalog::BucketObject::size);
  if (fitting != copies.end()) co_return *fitting;
  for (const catalog::BucketObject& copy : copies) {  // Either the objects or the manifest have the wrong size.
    bucket::Object object{work_.store, blob.digest, copy.key, copy.size, {}};
    const auto verified = co_await bucket::verify_object(work_.objects(), std::move(object));
    if (verified) co_return copy;
    Error error = classify(verified.error());
    if (outage_) co_return error;
  }
  co_return no_copy(repository, blob.digest, !copies.empty());
}

// Finds all blobs before it links any, so that garbage collection never deletes the rest of an incomplete image.
io::Task<Result<void>> BucketLayouts::import_blobs(importer::OciLayout layout, std::vector<oci::Descriptor> blobs,
                                                   std::size_t& added) {
  std::vector<catalog::AdoptedBlob> found;
  std::set<oci::Digest> seen;
  for (const oci::Descriptor& blob : blobs) {
    if (!seen.insert(blob.digest).second) continue;
    HANSA_CO_TRY(auto copy, co_await choose_copy(layout.repository, blob));
    found.push_back({blob.digest, std::move(copy)});
  }
  for (std::span<const catalog::AdoptedBlob> rest = found; !rest.empty();) {
    const auto some = rest.first(std::min(rest.size(), catalog::max_adopted_per_commit));
    rest = rest.subspan(some.size());
    catalog::Planner plan = [this, &layout, some](const catalog::Planning& planning) {
      return plan_adopt_blobs(planning, work_.store, layout.repository, some, work_.task);
    };
    HANSA_CO_CHECK(co_await submit(std::move(plan)));
    added += some.size();
  }
  co_return Result<void>{};
}

// Garbage collection waits for the adoption.
io::Task<Result<void>> BucketLayouts::confirm_manifest(oci::RepositoryName, oci::Digest) {
  co_return Result<void>{};
}

namespace {

Result<std::optional<oci::Digest>> pushed_target(catalog::Snapshot& view, const oci::RepositoryName& repository,
                                                 const oci::Tag& tag) {
  HANSA_TRY(const auto visible, view.tag(repository, tag));
  HANSA_TRY(const auto stored, view.tag_record(repository, tag));
  if (!visible || !stored || stored->record.pushed_by == catalog::adoption_user) return std::optional<oci::Digest>();
  return std::optional(stored->record.digest);
}

}  // namespace

io::Task<Result<std::optional<oci::Digest>>> BucketLayouts::fixed_target(oci::RepositoryName repository, oci::Tag tag) {
  auto view = work_.ports.catalog.snapshot();
  if (!view) co_return classify(view.error());
  co_return pushed_target(*view, repository, tag);
}

io::Task<Result<void>> BucketLayouts::put_manifest(oci::RepositoryName repository, oci::Digest digest,
                                                   std::string media_type, std::string body,
                                                   std::vector<oci::Tag> tags) {
  auto parse = [&media_type, &body] { return oci::parse_manifest(media_type, as_bytes(body)); };
  HANSA_CO_TRY(auto manifest, co_await io::blocking(io::Pool::maintenance, std::move(parse)));
  catalog::ManifestPut put;
  put.repository = std::move(repository);
  put.digest = digest;
  put.manifest = std::make_shared<const oci::Manifest>(std::move(manifest));
  put.user = catalog::adoption_user;
  put.check_sizes = false;
  put.object = catalog::ObjectSource{work_.store, manifests_.at(digest)};
  catalog::Planner plan = [this, &put, &tags](const catalog::Planning& planning) -> Result<catalog::Plan> {
    // A client may have pushed one of the tags since fixed_target() was asked. Unchanged tags keep their age.
    put.tags.clear();
    for (const oci::Tag& tag : tags) {
      HANSA_TRY(const auto pushed, pushed_target(planning.view, put.repository, tag));
      HANSA_TRY(const auto current, planning.view.tag(put.repository, tag));
      if (!pushed && (!current || current->manifest.digest != put.digest)) put.tags.push_back(tag);
    }
    HANSA_TRY(const auto present, planning.view.manifest(put.repository, put.digest));
    if (present && put.tags.empty()) return catalog::Plan{};
    return plan_adopt_manifest(planning, put, work_.task);
  };
  co_return co_await submit(std::move(plan));
}

}  // namespace hansa::adoption
