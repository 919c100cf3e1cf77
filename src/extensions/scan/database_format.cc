#include "extensions/scan/database_format.h"

#include <fmt/core.h>

#include <algorithm>
#include <bit>
#include <optional>

#include "base/json.h"
#include "net/cloud/timestamp.h"

namespace hansa::scan {
namespace {

constexpr std::size_t database_header_bytes = 100;  // Both headers fit in it.

struct Pages {
  std::uint64_t size = 0;
  std::uint64_t count = 0;
};

std::uint64_t number_at(std::string_view head, std::size_t offset, std::size_t bytes, std::endian order) {
  std::uint64_t value = 0;
  for (std::size_t i = 0; i < bytes; ++i) {
    value = value << 8 | static_cast<unsigned char>(head[offset + (order == std::endian::big ? i : bytes - 1 - i)]);
  }
  return value;
}

// The first page of a bbolt file has a magic number, the page size and the number of pages in use.
std::optional<Pages> bolt_pages(std::string_view head) {
  constexpr std::endian order = std::endian::little;
  if (number_at(head, 16, 4, order) != 0xED0CDAED) return std::nullopt;
  return Pages{.size = number_at(head, 24, 4, order), .count = number_at(head, 56, 8, order)};
}

// See "Database File Format", section 1.3, at sqlite.org.
std::optional<Pages> sqlite_pages(std::string_view head) {
  if (!head.starts_with("SQLite format 3")) return std::nullopt;
  const std::uint64_t size = number_at(head, 16, 2, std::endian::big);
  return Pages{.size = size == 1 ? 64 * KiB : size, .count = number_at(head, 28, 4, std::endian::big)};
}

}  // namespace

DatabaseFormat format_of(DatabaseKind kind) {
  if (kind == DatabaseKind::java) {
    return {"application/vnd.aquasec.trivy.javadb.layer.v1.tar+gzip", "java-db", "trivy-java.db", 1};
  }
  return {"application/vnd.aquasec.trivy.db.layer.v1.tar+gzip", "db", "trivy.db", 2};
}

Result<oci::Descriptor> database_layer(DatabaseKind kind, const oci::Manifest& manifest) {
  const std::string type(format_of(kind).layer_type);
  const auto layer = std::ranges::find(manifest.blobs, type, &oci::Descriptor::media_type);
  if (layer == manifest.blobs.end()) return make_error(ErrorCode::invalid, "the artifact has no layer of type " + type);
  if (layer->size > max_database_archive) {
    return make_error(ErrorCode::invalid, fmt::format("the layer is larger than {} bytes", max_database_archive));
  }
  return *layer;
}

Result<std::string> check_database(DatabaseKind kind, std::string_view metadata, std::string_view head,
                                   std::uint64_t size) {
  const DatabaseFormat format = format_of(kind);
  const Json fields = parse_json(metadata);
  if (json_member(fields, "Version") != format.schema) {
    return make_error(ErrorCode::invalid, fmt::format("metadata.json does not have the Version {}", format.schema));
  }
  const auto read_pages = kind == DatabaseKind::java ? sqlite_pages : bolt_pages;
  const auto pages = head.size() < database_header_bytes ? std::nullopt : read_pages(head);
  if (!pages || pages->size == 0 || pages->count > size / pages->size) {
    return make_error(ErrorCode::invalid, std::string(format.file) + " is truncated or is not a database");
  }
  const auto updated = cloud::parse_rfc3339(json_text(fields, "UpdatedAt"));
  return updated ? cloud::format_rfc3339(*updated) : std::string();
}

}  // namespace hansa::scan
