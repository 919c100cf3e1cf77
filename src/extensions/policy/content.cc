#include "extensions/policy/content.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <set>

#include "base/strings.h"
#include "base/tar/reader.h"

namespace hansa::policy {
namespace {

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

}  // namespace

bool looks_like_manifest(std::string_view content) {
  const auto keys = outer_keys(content, {"config", "layers", "manifests", "fslayers"});
  return keys.contains("manifests") || keys.contains("fslayers") || keys.size() >= 2;
}

bool describes_root_file_system(std::string_view config) {
  return !outer_keys(config, {"rootfs"}).empty();
}

bool may_start_json_object(std::string_view start) {
  const std::size_t first = start.find_first_not_of(json_space);
  return first == std::string_view::npos || start[first] == '{';
}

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

bool is_document(std::string_view start) {
  constexpr std::string_view cose_sign1 = "\xd2\x84";  // RFC 9052, section 4.2.
  const auto is_control = [](char c) { return static_cast<unsigned char>(c) < ' ' && !json_space.contains(c); };
  return !is_runnable_layer(start) && (start.starts_with(cose_sign1) || std::ranges::none_of(start, is_control));
}

std::vector<std::string> archive_paths(std::string_view start) {
  tar::Reader reader(tar::source_of(as_bytes(start)), {.entries = max_listed_paths, .bytes = max_unpacked_bytes});
  std::vector<std::string> paths;
  while (auto entry = reader.next().value_or(std::nullopt)) paths.push_back(std::move(entry->path));
  return paths;
}

bool is_system_path(std::string_view path) {
  constexpr std::array directories = {"bin"sv, "etc"sv, "lib"sv, "lib64"sv, "sbin"sv, "usr"sv, "var"sv};
  path.remove_prefix(std::min(path.find_first_not_of("./"), path.size()));
  return std::ranges::count(directories, path.substr(0, path.find('/'))) > 0;
}

}  // namespace hansa::policy
