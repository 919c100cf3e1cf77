#include "extensions/search/image_reader.h"

#include <algorithm>
#include <set>
#include <utility>

namespace hansa::search {
namespace {

std::size_t memory_of(const ManifestRow& row) {
  return sizeof row + row.outline.blobs.size() * sizeof(BlobSize) + row.outline.children.size() * sizeof(Child);
}

// An entry of a list or a map takes far more memory than its few stored bytes.
std::size_t overhead_of(const Summary& summary, const Extras& extras) {
  constexpr std::size_t map_node_bytes = sizeof(TextMap::value_type) + 4 * sizeof(void*);
  const std::size_t steps = extras.history.size();
  return (summary.layers.size() + steps) * sizeof(Layer) + steps * sizeof(BuildStep) +
         (extras.annotations.size() + extras.labels.size()) * map_node_bytes;
}

void add_history(std::vector<BuildStep> steps, Manifest& manifest) {
  if (steps.empty()) {
    for (const Layer& layer : manifest.layers) manifest.history.push_back({.layer = layer, .step = std::nullopt});
  }
  auto layer = manifest.layers.begin();
  for (BuildStep& step : steps) {
    HistoryEntry& entry = manifest.history.emplace_back(std::nullopt, std::move(step));
    if (entry.step->empty_layer) continue;
    manifest.history_exceeds_layers = layer == manifest.layers.end();
    if (manifest.history_exceeds_layers) return;
    entry.layer = *layer++;
  }
}

template <class Item>
void cut_list(std::vector<Item>& items, std::size_t limit, const char* what, Budget& budget) {
  if (items.size() <= limit) return;
  items.resize(limit);
  budget.note_omission(what);
}

// Stops one beyond the limit, so that the caller can tell that there are more.
void add_signatures(const ManifestRow& row, SigningTool tool, std::vector<Signature>& signatures) {
  const std::size_t layers = std::max<std::size_t>(row.outline.blobs.size(), 2) - 1;
  for (std::size_t i = 0; i < layers && signatures.size() <= max_reported_signatures; ++i) {
    signatures.push_back({.tool = tool == SigningTool::notation ? "notation" : "cosign", .digest = row.digest});
  }
}

}  // namespace

Result<std::optional<ManifestRow>> ImageReader::resolve(const std::string& reference) {
  if (reference.contains(':')) return rows_.manifest(repository_.name, reference);
  HANSA_TRY(const auto tag, summary_.tag(repository_.name, reference));
  if (!tag) return std::optional<ManifestRow>();
  HANSA_TRY(auto row, rows_.manifest(tag->id.manifest));
  return std::optional(std::move(row));
}

Result<ImageTree> ImageReader::tree(const ManifestRow& root) {
  auto found = flatten(root, [this](const std::string& digest) -> Result<const ManifestRow*> {
    HANSA_TRY(auto row, rows_.manifest(repository_.name, digest));
    HANSA_RETURN_IF_ERROR(budget_.spend(row ? memory_of(*row) : sizeof(Platform)));
    return row ? &children_.emplace_back(*std::move(row)) : nullptr;
  });
  if (found && found->truncated) budget_.note_omission("manifests");
  return found;
}

Result<Image> ImageReader::image(const TagEntry& tag, const ManifestSet* matching) {
  HANSA_TRY(const ManifestRow root, rows_.manifest(tag.id.manifest));
  return image(root, &tag, matching);
}

Result<Image> ImageReader::image(const ManifestRow& root, const TagEntry* tag, const ManifestSet* matching) {
  HANSA_TRY(ImageTree found, tree(root));
  std::set<std::string_view> listed;
  if (detail_.referrers) {
    for (const Leaf& leaf : found.leaves) listed.insert(leaf.row->digest);
  }
  if (matching != nullptr && !matching->contains(root.id)) {
    std::erase_if(found.leaves, [matching](const Leaf& leaf) { return !matching->contains(leaf.row->id); });
  }
  const ImageFigures figures = figures_of(root, found.leaves);
  HANSA_TRY(const ManifestState state, summary_.state(repository_.name, root.id));
  const bool with_extras = detail_.history || detail_.metadata;
  HANSA_TRY(Document own, document(root, with_extras));
  Image image;
  image.repository = repository_.name;
  if (tag != nullptr) image.tag = tag->name;
  image.digest = root.digest;
  image.media_type = root.push.media_type;
  image.artifact_type = own.summary.artifact_type;
  image.kind = figures.kind;
  image.size = figures.size;
  image.updated = to_timestamp(figures.updated);
  image.pushed = to_timestamp(root.push.time);
  image.tagged = tag != nullptr ? to_timestamp(tag->tagged) : image.pushed;
  image.last_pull = to_timestamp(state.pulls.last);
  image.pushed_by = root.push.user;
  if (tag != nullptr) {
    HANSA_TRY(auto row, rows_.tag(repository_.name, tag->name));
    if (row) image.tagged_by = std::move(row->user);
  }
  image.upstream = root.push.upstream;
  image.downloads = state.pulls.count;
  image.description = std::move(own.summary.description);
  image.truncated = found.truncated;
  image.absent_platforms = std::move(found.absent);
  if (detail_.metadata) image.annotations = own.extras.annotations;
  if (!root.outline.is_index) {
    if (image.description.authors.empty()) image.description.authors = own.summary.author;
    HANSA_TRY(Manifest only, manifest({.row = &root, .platform = root.outline.platform}, std::move(own)));
    image.signatures = only.signatures;
    image.referrers = only.referrers;
    image.manifests.push_back(std::move(only));
    return image;
  }
  for (const Leaf& leaf : found.leaves) {
    HANSA_TRY(Document child, document(*leaf.row, with_extras));
    if (image.manifests.empty()) fill_description(image.description, child.summary.description);
    HANSA_TRY(image.manifests.emplace_back(), manifest(leaf, std::move(child)));
    std::erase_if(image.manifests.back().referrers, [&listed](const Referrer& one) {
      return !oci::belongs_to_subject(one.artifact_type, /*has_index=*/true) && !listed.contains(one.digest);
    });
  }
  HANSA_TRY(image.signatures, signatures(root.digest));
  if (detail_.referrers) {
    HANSA_TRY(image.referrers, referrers(root.digest));
  }
  return image;
}

Result<Manifest> ImageReader::manifest(const Leaf& leaf, Document document) {
  const ManifestRow& row = *leaf.row;
  const ImageFigures figures = figures_of(row, {});
  Manifest manifest;
  manifest.digest = row.digest;
  manifest.media_type = row.push.media_type;
  manifest.artifact_type = std::move(document.summary.artifact_type);
  manifest.kind = figures.kind;
  manifest.config_digest = std::move(document.summary.config.digest);
  manifest.config_state = document.summary.config_state;
  if (document.summary.config.size > max_config_bytes) budget_.note_omission("configuration");
  manifest.size = figures.size;
  manifest.platform = leaf.platform;
  manifest.updated = to_timestamp(figures.updated);
  HANSA_TRY(const ManifestState state, summary_.state(repository_.name, row.id));
  manifest.downloads = state.pulls.count;
  manifest.layers = std::move(document.summary.layers);
  HANSA_TRY(manifest.signatures, signatures(row.digest));
  if (detail_.history) add_history(std::move(document.extras.history), manifest);
  if (detail_.referrers) {
    HANSA_TRY(manifest.referrers, referrers(row.digest));
  }
  if (detail_.metadata) {
    manifest.annotations = std::move(document.extras.annotations);
    manifest.labels = std::move(document.extras.labels);
    manifest.configuration = std::move(document.extras.configuration);
  }
  return manifest;
}

Result<ImageReader::Document> ImageReader::document(const ManifestRow& row, bool with_extras) {
  Document document;
  HANSA_TRY(const std::size_t bytes,
            rows_.document(row.id, document.summary, with_extras ? &document.extras : nullptr));
  HANSA_RETURN_IF_ERROR(budget_.spend(bytes + overhead_of(document.summary, document.extras)));
  return document;
}

Result<std::vector<Signature>> ImageReader::signatures(std::string_view digest) {
  std::vector<Signature> signatures;
  if (!repository_.has_attachments()) return signatures;
  const std::string tag_name = cosign_tag_of(digest);
  HANSA_TRY(const auto tag, rows_.tag(repository_.name, tag_name));
  if (tag) {
    HANSA_TRY(const auto row, rows_.manifest(repository_.name, tag->digest));
    if (row && row->is_named_by(*tag) && is_hidden(tag_name, *row)) {
      add_signatures(*row, SigningTool::cosign, signatures);
    }
  }
  HANSA_TRY(const auto rows, rows_.referrers(repository_.name, digest, true, max_reported_signatures + 1));
  for (const ManifestRow& row : rows) {
    if (!tag || tag->digest != row.digest) add_signatures(row, row.outline.signs_subject, signatures);
  }
  cut_list(signatures, max_reported_signatures, "signatures", budget_);
  HANSA_RETURN_IF_ERROR(budget_.spend(signatures.size() * sizeof(Signature)));
  return signatures;
}

Result<std::vector<Referrer>> ImageReader::referrers(std::string_view digest) {
  std::vector<Referrer> referrers;
  if (!repository_.has_attachments()) return referrers;
  HANSA_TRY(auto rows, rows_.referrers(repository_.name, digest, false, max_reported_referrers + 1));
  cut_list(rows, max_reported_referrers, "referrers", budget_);
  for (const std::string_view suffix : oci::cosign_suffixes) {
    if (suffix == oci::signature_suffix) continue;  // signatures() reports it.
    HANSA_TRY(const auto tag, rows_.tag(repository_.name, cosign_tag_of(digest, suffix)));
    if (!tag || tag->digest == digest || std::ranges::count(rows, tag->digest, &ManifestRow::digest) > 0) continue;
    HANSA_TRY(auto row, rows_.manifest(repository_.name, tag->digest));
    if (row && row->is_named_by(*tag)) rows.push_back(*std::move(row));
  }
  for (const ManifestRow& row : rows) {
    HANSA_TRY(Document stored, document(row, true));
    referrers.push_back({.digest = row.digest,
                         .media_type = row.push.media_type,
                         .artifact_type = std::move(stored.summary.artifact_type),
                         .size = row.outline.size,
                         .kind = row.outline.kind,
                         .annotations = std::move(stored.extras.annotations),
                         .is_signature = row.outline.signs_subject != SigningTool::none});
  }
  return referrers;
}

Result<Repository> ImageReader::repository() {
  Repository result;
  result.name = repository_.name;
  result.updated = to_timestamp(repository_.updated);
  result.last_push = to_timestamp(repository_.tagged);
  result.last_pull = to_timestamp(repository_.pulled);
  result.size = repository_.size;
  result.tags = repository_.tags;
  for (const auto& [platform, configured] : repository_.platforms) {
    if (configured) result.platforms.push_back(platform);
  }
  if (repository_.truncated) budget_.note_omission("summary");
  result.vendors = repository_.vendors;
  result.downloads = repository_.downloads;
  result.stars = repository_.stars;
  HANSA_RETURN_IF_ERROR(
      budget_.spend(result.platforms.size() * sizeof(Platform) + result.vendors.size() * max_name_bytes));
  if (repository_.tags == 0) return result;
  const TagEntry& newest = repository_.newest;
  result.kind = newest.kind;
  if (detail_.newest_image) {
    HANSA_TRY(result.newest, image(newest));
  }
  return result;
}

}  // namespace hansa::search
