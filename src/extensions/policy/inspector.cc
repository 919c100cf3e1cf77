#include "extensions/policy/inspector.h"

#include <algorithm>

#include "base/json.h"
#include "base/strings.h"
#include "extensions/policy/attachments.h"
#include "extensions/policy/content.h"
#include "extensions/scan/results/status.h"
#include "registry/plane/whole_blob.h"

namespace hansa::policy {
namespace {

using catalog::ReferenceKind;

constexpr std::size_t short_probe_bytes = 4 * KiB;
constexpr std::size_t archive_probe_bytes = 256 * KiB;
constexpr std::size_t bytes_per_reference = 160;  // In memory, roughly.

std::vector<oci::Digest> embedded_children(const std::string& index) {
  std::vector<oci::Digest> found;
  const Json json = parse_json(index);
  for (const Json& entry : json_member(json, "manifests")) {
    const auto digest = oci::Digest::parse(json_string(entry, "digest"));
    if (!digest) continue;
    for (const auto& member : entry.items()) {
      if (strings::equal_ignoring_case(member.key(), "data")) found.push_back(*digest);
    }
  }
  return found;
}

bool is_chart_file(std::string_view path) {
  return path.substr(std::min(path.find('/'), path.size())) == "/Chart.yaml";
}

}  // namespace

io::Task<Result<std::shared_ptr<const Shape>>> Inspector::shape_of(const oci::RepositoryName& repository,
                                                                   const oci::Digest& digest,
                                                                   const catalog::ManifestRecord& record) {
  if (auto known = shapes_.find(digest)) co_return known;
  const auto shape = std::make_shared<Shape>();
  shape->references = record.references;
  const bool is_index = record.kind == oci::ManifestKind::index;
  if (record.details_in_body || is_index) {
    HANSA_CO_TRY(const auto body, co_await loader_.load(repository, digest, record.size));
    HANSA_CO_TRY(const auto manifest, co_await registry::parse_manifest_body(record.media_type, body));
    shape->references = catalog::references_of(manifest);
    auto search = [&body] { return embedded_children(*body); };
    if (is_index) shape->embedded = co_await registry::offload_if_large(body->size(), std::move(search));
  }
  if (is_index) {
    shape->lists_other_content = std::ranges::any_of(shape->references, [](const catalog::ReferenceItem& item) {
      return item.kind != ReferenceKind::child || item.descriptor.size > oci::max_manifest_size;
    });
  } else if (!scan::why_not_scannable(shape->references) || shape->references.size() > max_inspected_layers) {
    shape->runnable = shape->has_archive = true;  // This claim only makes the rules stricter.
  } else {
    HANSA_CO_RETURN_IF_ERROR(co_await inspect_layers(repository, *shape));
  }
  shapes_.put(digest, shape, sizeof(Shape) + shape->references.size() * bytes_per_reference);
  co_return shape;
}

io::Task<Result<void>> Inspector::inspect_layers(const oci::RepositoryName& repository, Shape& shape) {
  std::size_t layers = 0;
  std::size_t documents = 0;
  for (const auto& [kind, layer] : shape.references) {
    if (kind == ReferenceKind::config) continue;
    ++layers;
    if (kind == ReferenceKind::foreign) {
      shape.has_archive = shape.has_system_files = true;
      continue;
    }
    HANSA_CO_TRY(std::string start,
                 co_await read_blob_start(plane_, repository, layer.digest, layer.size, short_probe_bytes));
    if (is_document(start)) ++documents;
    if (!is_runnable_layer(start)) continue;
    shape.has_archive = true;
    HANSA_CO_TRY(start, co_await read_blob_start(plane_, repository, layer.digest, layer.size, archive_probe_bytes));
    auto list = [&start] { return archive_paths(start); };
    const std::vector<std::string> paths = co_await io::blocking(io::Pool::disk, std::move(list));
    shape.has_system_files = shape.has_system_files || std::ranges::any_of(paths, is_system_path);
    shape.has_chart = shape.has_chart || std::ranges::any_of(paths, is_chart_file);
  }
  shape.only_documents = layers > 0 && documents == layers;
  if (shape.has_archive || layers == 0) {
    HANSA_CO_TRY(shape.runnable, co_await has_runnable_config(repository, shape));
  }
  co_return {};
}

io::Task<Result<bool>> Inspector::has_runnable_config(const oci::RepositoryName& repository, const Shape& shape) {
  const auto config = std::ranges::find(shape.references, ReferenceKind::config, &catalog::ReferenceItem::kind);
  if (has_image_config(shape.references) || config == shape.references.end()) co_return true;
  const oci::Descriptor& blob = config->descriptor;
  if (blob.size > oci::max_manifest_size) co_return true;
  HANSA_CO_TRY(const std::string content,
               co_await read_blob_start(plane_, repository, blob.digest, blob.size, blob.size));
  auto search = [&content] { return describes_root_file_system(content); };
  co_return co_await registry::offload_if_large(content.size(), std::move(search));
}

io::Task<Result<bool>> Inspector::is_disguised_manifest(const oci::RepositoryName& repository,
                                                        const oci::Digest& digest, std::uint64_t size) {
  if (const auto known = blobs_.find(digest)) co_return *known;
  HANSA_CO_TRY(std::string content, co_await read_blob_start(plane_, repository, digest, size, short_probe_bytes));
  if (size > content.size() && may_start_json_object(content)) {
    HANSA_CO_TRY(content, co_await read_blob_start(plane_, repository, digest, size, size));
  }
  auto search = [&content] { return looks_like_manifest(content); };
  const bool found = co_await registry::offload_if_large(content.size(), std::move(search));
  if (size > 0) blobs_.put(digest, std::make_shared<const bool>(found), 1);
  co_return found;
}

}  // namespace hansa::policy
