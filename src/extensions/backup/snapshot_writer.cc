#include "extensions/backup/snapshot_writer.h"

#include <utility>

#include "catalog/query/covered_links.h"
#include "catalog/query/history.h"
#include "extensions/backup/record_rules.h"

namespace hansa::backup {
namespace {

constexpr std::size_t snapshot_page = 100;  // Records that are read and written at a time.

// Turns records into entries.
class EntryEncoder {
 public:
  EntryEncoder(catalog::Snapshot& view, const UnlinkedBlobs& unlinked) : view_(view), unlinked_(unlinked) {}

  Result<void> add(const meta::KeyValue& record) {
    if (!is_backed_up(record.key)) return {};
    HANSA_TRY(const bool live, add_content_of(record));
    if (!live) return {};
    ++contents_.records;
    text_ += encode_entry(RecordEntry{record.key, record.value, record.mod});
    return {};
  }
  std::string take_text() { return std::exchange(text_, {}); }
  const Contents& contents() const { return contents_; }

 private:
  // Returns false if the record is a remnant of deleted content.
  Result<bool> add_content_of(const meta::KeyValue& record) {
    const catalog::KeyParts key = catalog::split_key(record.key);
    if (key.rest.empty() || key.repository.empty()) return true;
    HANSA_TRY(const auto name, oci::RepositoryName::parse(key.repository));
    if (key.kind == catalog::KeyKind::tag) {
      HANSA_TRY(const auto tag, oci::Tag::parse(key.rest));
      HANSA_TRY(const auto visible, view_.tag(name, tag));
      if (visible) ++contents_.tags;
      // The view also hides an unreadable tag, which a backup must not omit silently.
      if (!visible || visible->mod != record.mod)
        HANSA_RETURN_IF_ERROR(catalog::decode<catalog::TagRecord>(record.value));
      return visible.has_value();
    }
    HANSA_TRY(const auto digest, oci::Digest::parse(key.rest));
    if (key.kind == catalog::KeyKind::link) {
      HANSA_TRY(const auto link, catalog::decode<catalog::LinkRecord>(record.value));
      if (!link.gone) add_blob({name, digest, link.size});
      return !link.gone;
    }
    if (key.kind == catalog::KeyKind::tombstone) {
      HANSA_TRY(const bool kept, catalog::History(view_).keeps_tombstone(name, digest));
      if (!kept) return false;
      HANSA_TRY(const auto tombstone, catalog::decode<catalog::ManifestTombstone>(record.value));
      add_blob({name, digest, tombstone.manifest.size});
    } else {
      HANSA_TRY(const std::uint64_t size, manifest_size(name, digest, record));
      add_blob({name, digest, size});
    }
    HANSA_RETURN_IF_ERROR(add_unlinked_blobs(name, digest));
    return true;
  }

  // The view has the size of every readable manifest, so only the others are decoded here, for the error.
  Result<std::uint64_t> manifest_size(const oci::RepositoryName& name, const oci::Digest& digest,
                                      const meta::KeyValue& record) {
    HANSA_TRY(const auto known, view_.manifest(name, digest));
    if (known && known->size > 0) return known->size;
    HANSA_TRY(const auto manifest, catalog::decode<catalog::ManifestRecord>(record.value));
    return manifest.size;
  }

  // Most layers of old images have no link. Of the manifests that share one, only Snapshot::parent_of() lists it.
  Result<void> add_unlinked_blobs(const oci::RepositoryName& name, const oci::Digest& manifest) {
    HANSA_TRY(const bool is_loaded, view_.is_loaded(name, manifest));
    if (!is_loaded) {
      const auto found = unlinked_.find(catalog::keys::manifest(name, manifest));
      if (found == unlinked_.end()) return {};
      for (const BlobEntry& blob : found->second) {
        HANSA_TRY(const auto state, view_.blob(name, blob.digest));
        const bool listed_elsewhere = state && (state->linked || state->referenced || state->manifest);
        if (!listed_elsewhere) add_blob(blob);
      }
      return {};
    }
    HANSA_TRY(const auto blobs, catalog::CoveredLinks(view_).unlinked_blobs(name, manifest));
    for (const auto& [digest, size] : blobs) add_blob({name, digest, size});
    return {};
  }

  void add_blob(const BlobEntry& blob) {
    ++contents_.blobs;
    contents_.bytes += blob.size;
    text_ += encode_entry(blob);
  }

  catalog::Snapshot& view_;
  const UnlinkedBlobs& unlinked_;
  std::string text_;
  Contents contents_;
};

}  // namespace

Result<Contents> write_snapshot(catalog::Snapshot& view, const UnlinkedBlobs& unlinked, io::File& file,
                                const std::atomic<bool>& cancelled) {
  EntryEncoder encoder(view, unlinked);
  std::uint64_t offset = 0;
  for (catalog::RecordScan pages("", snapshot_page); !pages.done();) {
    if (cancelled) return make_error(ErrorCode::cancelled, "interrupted");
    HANSA_TRY(const auto page, pages.next(view));
    for (const meta::KeyValue& record : page) {
      if (auto added = encoder.add(record); !added) return std::move(added).error().with_context(record.key);
    }
    const std::string text = encoder.take_text();
    if (!text.empty()) HANSA_RETURN_IF_ERROR(file.write(offset, as_bytes(text)));
    offset += text.size();
  }
  Contents contents = encoder.contents();
  HANSA_TRY(const auto totals, view.totals());
  contents.repositories = totals.repositories;
  HANSA_TRY(const auto tick, view.tick());
  if (tick) contents.gc_clock_ms = static_cast<std::uint64_t>(tick->record.measured_ms + tick->record.length_ms);
  return contents;
}

}  // namespace hansa::backup
