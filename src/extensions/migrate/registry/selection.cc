#include "extensions/migrate/registry/selection.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/strings.h"

namespace hansa::importer {
namespace {

Result<void> add_listed_name(std::string_view line, const upstream::remote::Address& source, Selection& selection) {
  if (line.starts_with(source.name + "/")) line.remove_prefix(source.name.size() + 1);
  const std::size_t at = line.find('@');
  if ((at == std::string_view::npos && line.contains(':')) ||
      line.find('/', line.find(':')) != std::string_view::npos) {
    return make_error(ErrorCode::invalid, "write NAME for all tags of a repository, or NAME@DIGEST for one image");
  }
  HANSA_TRY(const auto name, oci::RepositoryName::parse(line.substr(0, line.find_first_of(":@"))));
  if (!is_below_prefix(name.text(), source)) {
    return make_error(ErrorCode::invalid, name.text() + " is not below " + source.prefix + "; write the whole name");
  }
  if (at == std::string_view::npos) {
    selection[name].all_tags = true;
    return {};
  }
  HANSA_TRY(const auto digest, oci::Digest::parse(line.substr(at + 1)));
  selection[name].digests.insert(digest);
  return {};
}

// Returns "a", "a/b" and "a/b/c" for "a/b/c".
std::vector<std::string_view> paths_above(std::string_view name) {
  std::vector<std::string_view> paths;
  for (std::size_t end = name.find('/'); end != std::string_view::npos; end = name.find('/', end + 1))
    paths.push_back(name.substr(0, end));
  paths.push_back(name);
  return paths;
}

}  // namespace

bool is_below_prefix(std::string_view name, const upstream::remote::Address& source) {
  return (std::string(name) + "/").starts_with(source.prefix);
}

std::set<std::string> patterns_for(const std::set<oci::RepositoryName>& names, const Selection& selection) {
  std::set<std::string_view> needed;  // The paths of the other repositories, and those above them.
  for (const auto& [name, selected] : selection) {
    if (names.contains(name)) continue;
    for (const std::string_view path : paths_above(name.text())) needed.insert(path);
  }
  std::set<std::string> patterns;
  for (const oci::RepositoryName& name : names) {
    const auto paths = paths_above(name.text());
    const auto top = std::ranges::find_if(paths, [&](std::string_view path) { return !needed.contains(path); });
    patterns.insert(top == paths.end() ? name.text() : std::string(*top) + "/**");
  }
  return patterns;
}

Result<Selection> parse_name_list(std::string_view text, const upstream::remote::Address& source) {
  Selection selection;
  for (std::size_t number = 0; const std::string_view whole : strings::split(text, '\n')) {
    ++number;
    const std::string_view line = strings::trim(whole.substr(0, whole.find('#')));
    if (line.empty()) continue;
    auto added = add_listed_name(line, source, selection);
    if (!added) return std::move(added).error().with_context("line " + std::to_string(number));
  }
  if (selection.empty()) return make_error(ErrorCode::invalid, "the list has no names");
  return selection;
}

}  // namespace hansa::importer
