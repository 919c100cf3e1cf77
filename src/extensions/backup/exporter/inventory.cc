#include "extensions/backup/exporter/inventory.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>

#include "base/oci/import_tag.h"
#include "catalog/internal_repository.h"
#include "catalog/records/push_order.h"
#include "catalog/records/records.h"
#include "extensions/backup/entry.h"
#include "extensions/backup/streams.h"

namespace hansa::exporter {
namespace {

class InventoryBuilder {
 public:
  explicit InventoryBuilder(std::vector<oci::Glob> patterns) : patterns_(std::move(patterns)) {}

  io::Task<Result<void>> add_text(std::string text) {
    text.insert(0, unparsed_);
    std::string_view rest = text;
    while (true) {
      HANSA_CO_TRY(const auto entry, backup::take_entry(rest));
      if (!entry) break;
      HANSA_CO_RETURN_IF_ERROR(std::visit([this](const auto& one) { return add(one); }, *entry));
    }
    unparsed_ = rest;
    co_return {};
  }

  Result<Inventory> finish() && {
    if (!unparsed_.empty() || records_ != expected_records_) {
      return make_error(ErrorCode::corrupt, "the snapshot of the metadata ended early; run the command again");
    }
    drop_left_attestations();
    std::erase_if(inventory_, [](const auto& listed) { return listed.second.manifests.empty(); });
    for (const oci::Glob& pattern : patterns_) {
      const auto matches = [&pattern](const auto& listed) { return pattern.matches(listed.first.text()); };
      if (std::ranges::any_of(inventory_, matches)) continue;
      return make_error(ErrorCode::not_found, "no repository with manifests matches \"" + pattern.text() + "\"");
    }
    return std::move(inventory_);
  }

 private:
  bool is_selected(const oci::RepositoryName& name) const {
    const auto matches = [&name](const oci::Glob& pattern) { return pattern.matches(name.text()); };
    return !catalog::is_internal(name) && (patterns_.empty() || std::ranges::any_of(patterns_, matches));
  }

  Result<void> add(const backup::Contents& contents) {
    expected_records_ = contents.records;
    return {};
  }

  Result<void> add(const backup::BlobEntry& blob) {
    if (is_selected(blob.repository)) inventory_[blob.repository].sizes[blob.digest] = blob.size;
    return {};
  }

  // The snapshot has only visible tags, so the manifest of each is in it too.
  Result<void> add(const backup::RecordEntry& record) {
    ++records_;
    const catalog::KeyParts key = catalog::split_key(record.key);
    if (key.kind != catalog::KeyKind::tag && key.kind != catalog::KeyKind::manifest) return {};
    HANSA_TRY(const auto name, oci::RepositoryName::parse(key.repository));
    if (!is_selected(name)) return {};
    if (key.kind == catalog::KeyKind::tag) {
      HANSA_TRY(const auto tag, catalog::decode<catalog::TagRecord>(record.value));
      inventory_[name].manifests[tag.digest].tags.emplace(key.rest, catalog::push_time_of(tag));
      return {};
    }
    HANSA_TRY(const auto digest, oci::Digest::parse(key.rest));
    HANSA_TRY(auto stored, catalog::decode<catalog::ManifestRecord>(record.value));
    if (stored.subject && !stored.owning_subject()) attestations_.emplace_back(name, digest);
    if (stored.kind == oci::ManifestKind::index) {
      if (stored.details_in_body) with_unknown_children_.insert(name);
      for (const catalog::ReferenceItem& item : stored.references) children_.emplace(name, item.descriptor.digest);
    }
    ListedManifest& manifest = inventory_[name].manifests[digest];
    manifest.media_type = std::move(stored.media_type);
    manifest.artifact_type = std::move(stored.artifact_type);
    manifest.size = stored.size;
    manifest.pushed = catalog::push_time_of(stored);
    return {};
  }

  // A layout cannot say that an attestation has lost its last index, so an import would give it to its subject.
  void drop_left_attestations() {
    for (const auto& [name, digest] : attestations_) {
      if (children_.contains({name, digest}) || with_unknown_children_.contains(name)) continue;
      auto& manifests = inventory_[name].manifests;
      if (manifests[digest].tags.empty()) manifests.erase(digest);
    }
  }

  const std::vector<oci::Glob> patterns_;
  Inventory inventory_;
  std::vector<std::pair<oci::RepositoryName, oci::Digest>> attestations_;  // Those that belong only to indexes.
  std::set<std::pair<oci::RepositoryName, oci::Digest>> children_;
  std::set<oci::RepositoryName> with_unknown_children_;
  std::string unparsed_;
  std::uint64_t records_ = 0;
  std::optional<std::uint64_t> expected_records_;
};

}  // namespace

io::Task<Result<Inventory>> read_inventory(io::ByteSource& snapshot, std::vector<oci::Glob> patterns) {
  InventoryBuilder builder(std::move(patterns));
  backup::ConsumeChunk consume = [&builder](std::string chunk) { return builder.add_text(std::move(chunk)); };
  HANSA_CO_RETURN_IF_ERROR(co_await backup::for_each_chunk(snapshot, backup::stream_chunk, std::move(consume)));
  co_return std::move(builder).finish();
}

std::string format_layout_index(const ListedRepository& repository, const std::set<oci::Digest>& complete) {
  std::vector<oci::Digest> order(complete.begin(), complete.end());
  std::ranges::sort(
      order, {}, [&](const oci::Digest& one) { return std::pair(repository.manifests.at(one).pushed.wall_ms, one); });
  nlohmann::json rows = nlohmann::json::array();
  for (const oci::Digest& digest : order) {
    const ListedManifest& manifest = repository.manifests.at(digest);
    nlohmann::json row = {{"mediaType", manifest.media_type}, {"digest", digest.text()}, {"size", manifest.size}};
    if (!manifest.artifact_type.empty()) row["artifactType"] = manifest.artifact_type;
    if (!repository.annotations.empty()) row["annotations"] = repository.annotations;
    row["annotations"][oci::push_time_annotation] = to_string(manifest.pushed);
    if (manifest.tags.empty()) rows.push_back(row);
    for (const auto& [tag, pushed] : manifest.tags) {
      row["annotations"][oci::push_time_annotation] = to_string(pushed);
      row["annotations"]["org.opencontainers.image.ref.name"] = tag;
      rows.push_back(row);
    }
  }
  const nlohmann::json index = {{"schemaVersion", 2},
                                {"mediaType", std::string(oci::media_type::image_index)},
                                {"manifests", std::move(rows)},
                                {"annotations", {{std::string(oci::push_order_annotation), "true"}}}};
  return index.dump();
}

}  // namespace hansa::exporter
