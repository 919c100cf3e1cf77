#include "extensions/policy/inspector.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/json.h"
#include "base/strings.h"
#include "base/tar/reader.h"
#include "extensions/policy/attachments.h"
#include "extensions/scan/results/status.h"
#include "registry/plane/whole_blob.h"

namespace hansa::policy {
namespace {

// Tells from the bytes of a blob what it is, because its media type is only the pusher's claim. The functions accept
// any input, and err towards the stricter answer.
//
// Thread safety: the functions are pure.

using namespace std::string_view_literals;

constexpr std::string_view json_space = " \t\r\n";
constexpr std::size_t max_key_bytes = 16;  // No longer key is of interest.
constexpr std::size_t max_listed_paths = 64;
constexpr std::uint64_t max_unpacked_bytes = 16 * 1024 * 1024;  // That a listing skips.
constexpr std::size_t tar_block = 512;

// Removes the rest of a string from `text`, and returns its start in lower case. Go also takes U+017F for an "s".
std::string take_folded_string(std::string_view& text) {
  constexpr unsigned long_s = 0x17f;
  std::string folded;
  while (!text.empty() && text.front() != '"') {
    unsigned code = static_cast<unsigned char>(text.front());
    std::size_t length = 1;
    if (text.starts_with("\xc5\xbf")) {
      code = long_s;
      length = 2;
    } else if (text.starts_with("\\u") && text.size() >= 6) {
      std::from_chars(text.data() + 2, text.data() + 6, code, 16);
      length = 6;
    } else if (text.starts_with('\\')) {
      length = std::min<std::size_t>(2, text.size());
    }
    if (folded.size() < max_key_bytes) folded += code == long_s ? 's' : code < 0x80 ? static_cast<char>(code) : '?';
    text.remove_prefix(length);
  }
  if (!text.empty()) text.remove_prefix(1);
  return strings::lower(folded);
}

bool may_start_json_object(std::string_view start) {
  const std::size_t first = start.find_first_not_of(json_space);
  return first == std::string_view::npos || start[first] == '{';
}

// Returns those of `wanted` that are keys of the outer object.
std::set<std::string> outer_keys(std::string_view text, std::initializer_list<std::string_view> wanted) {
  std::set<std::string> found;
  if (!may_start_json_object(text)) return found;
  std::string last;
  for (std::int64_t depth = 0; !text.empty();) {
    const char c = text.front();
    text.remove_prefix(1);
    if (c == '"') last = take_folded_string(text);
    if (c == '{' || c == '[') ++depth;
    if (c == '}' || c == ']') --depth;
    if (c == ':' && depth == 1 && std::ranges::count(wanted, last) > 0) found.insert(last);
  }
  return found;
}

// The oldest format has no magic number, but every reader verifies the checksum (POSIX, "ustar Interchange Format").
bool starts_with_tar_header(std::string_view start) {
  constexpr std::size_t field = 148;
  constexpr std::size_t field_size = 8;
  if (start.size() < tar_block) return false;
  std::int64_t as_unsigned = 0;
  std::int64_t as_signed = 0;
  for (std::size_t i = 0; i < tar_block; ++i) {
    const char c = i >= field && i < field + field_size ? ' ' : start[i];
    as_unsigned += static_cast<unsigned char>(c);
    as_signed += static_cast<signed char>(c);
  }
  const std::string_view digits = strings::trim(start.substr(field, field_size), " \0"sv);
  std::int64_t stated = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), stated, 8);
  return stated == as_unsigned || stated == as_signed;
}

// These read JSON as leniently as Go's library does, which ignores the case of keys and accepts broken text.
bool looks_like_manifest(std::string_view content) {
  const auto keys = outer_keys(content, {"config", "layers", "manifests", "fslayers"});
  return keys.contains("manifests") || keys.contains("fslayers") || keys.size() >= 2;
}

bool describes_root_file_system(std::string_view config) {
  return !outer_keys(config, {"rootfs"}).empty();
}

// Recognises an archive, compressed data, a file system or WebAssembly. `start` must have at least 2 KiB unless it is
// the whole blob.
bool is_runnable_layer(std::string_view start) {
  // gzip, zstd, xz, bzip2, SquashFS and WebAssembly.
  constexpr std::array magic_numbers = {"\x1f\x8b"sv, "\x28\xb5\x2f\xfd"sv, "\xfd\x37zXZ"sv, "BZh"sv, "hsqs"sv,
                                        "\0asm"sv};
  const auto has_at = [start](std::size_t offset, std::string_view magic) {
    return start.size() > offset && start.substr(offset).starts_with(magic);
  };
  const bool skippable_zstd_frame = has_at(1, "\x2a\x4d\x18");
  const bool erofs = has_at(1024, "\xe2\xe1\xf5\xe0");
  return std::ranges::any_of(magic_numbers, [&](std::string_view magic) { return has_at(0, magic); }) ||
         skippable_zstd_frame || erofs || starts_with_tar_header(start);
}

// Recognises text, or a COSE signature.
bool is_document(std::string_view start) {
  constexpr std::string_view cose_sign1 = "\xd2\x84";  // RFC 9052, section 4.2.
  const auto is_control = [](char c) { return static_cast<unsigned char>(c) < ' ' && !json_space.contains(c); };
  return !is_runnable_layer(start) && (start.starts_with(cose_sign1) || std::ranges::none_of(start, is_control));
}

// Returns the paths of the entries of a tar archive, which may be compressed, as far as `start` has them.
std::vector<std::string> archive_paths(std::string_view start) {
  tar::Reader reader(tar::source_of(as_bytes(start)), {.entries = max_listed_paths, .bytes = max_unpacked_bytes});
  std::vector<std::string> paths;
  while (auto entry = reader.next().value_or(std::nullopt)) paths.push_back(std::move(entry->path));
  return paths;
}

// Recognises paths such as etc/passwd or ./usr/bin.
bool is_system_path(std::string_view path) {
  constexpr std::array directories = {"bin"sv, "etc"sv, "lib"sv, "lib64"sv, "sbin"sv, "usr"sv, "var"sv};
  path.remove_prefix(std::min(path.find_first_not_of("./"), path.size()));
  return std::ranges::count(directories, path.substr(0, path.find('/'))) > 0;
}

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
