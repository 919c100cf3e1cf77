#include "extensions/namespaces/repositories.h"

#include <algorithm>
#include <utility>

#include "base/oci/glob.h"
#include "base/strings.h"
#include "catalog/plan/plan_namespace.h"
#include "catalog/query/history.h"
#include "catalog/query/repository_kind.h"
#include "extensions/accounts/stored.h"
#include "extensions/history/surplus.h"

namespace hansa::namespaces {
namespace {

constexpr std::size_t max_covered_names = 10;  // Of each kind, in the request for a confirmation.

// Returns true if the pattern may match a repository of the namespace.
bool reaches_into(std::string_view pattern, std::string_view name) {
  const std::string_view first = pattern.substr(0, pattern.find('/'));
  const auto glob = oci::Glob::compile(first);
  // Two unclear cases count as a match: "${username}", because any user may have the name, and a first component that
  // does not compile, as in "{a/b,c}".
  return !glob || first == "${username}" || glob->matches(name);
}

Result<std::vector<std::string>> with_history(catalog::Snapshot& view, const std::string& name) {
  std::vector<std::string> found;
  catalog::History history(view);
  std::string before_name = name + '~';  // No character of a name is greater.
  --before_name[name.size() - 1];
  HANSA_TRY(std::string next, history.next_changed_repository(before_name));
  if (next == name) found.push_back(next);
  for (next = name + "/"; found.size() <= max_covered_names; found.push_back(next)) {
    HANSA_TRY(next, history.next_changed_repository(next));
    if (!next.starts_with(name + "/")) break;
  }
  return found;
}

Result<std::vector<std::string>> caches_dropped_by(catalog::Snapshot& view, const std::string& name) {
  std::vector<std::string> found;
  for (std::string after; found.size() <= max_covered_names;) {
    HANSA_TRY(const auto page, catalog::list_kinds(view, name, after, catalog::records_per_scan_page));
    if (page.empty()) break;
    for (const catalog::NamedKind& one : page) {
      if (one.kind != catalog::RepositoryKind::cache || auth::namespace_of(one.name) != name) continue;
      HANSA_TRY(const auto stored, catalog::kind_record(view, one.name));
      if (stored.record.by_wildcard) found.push_back(one.name.text());
    }
    after = page.back().name.text();
  }
  return found;
}

void add_covered(std::string& text, const char* kind, std::vector<std::string> names) {
  if (names.empty()) return;
  const bool more = names.size() > max_covered_names;
  if (more) names.resize(max_covered_names);
  strings::append_item(text, "; ", kind + (" " + strings::join(names, ", ")) + (more ? " and more" : ""));
}

}  // namespace

Result<std::vector<oci::RepositoryName>> repositories_in(catalog::Snapshot& view, const std::string& name,
                                                         std::string_view after, std::size_t limit) {
  std::vector<oci::RepositoryName> found;
  if (after < name) {
    HANSA_TRY(auto repository, oci::RepositoryName::parse(name));
    HANSA_TRY(const auto state, view.repository_state(repository));
    if (state && state->populated()) found.push_back(std::move(repository));
  }
  const std::string prefix = name + "/";
  HANSA_TRY(const auto page, view.list_repositories(std::max<std::string_view>(after, prefix), limit - found.size()));
  for (const std::string& one : page.names) {
    if (!one.starts_with(prefix)) break;
    HANSA_TRY(auto repository, oci::RepositoryName::parse(one));
    found.push_back(std::move(repository));
  }
  return found;
}

Result<std::vector<oci::RepositoryName>> described_in(catalog::Snapshot& view, const std::string& name,
                                                      std::string_view after, std::size_t limit) {
  std::vector<std::string> names;
  HANSA_TRY(const meta::Revision own, view.mod_of(keys::description(name)));
  if (own != 0 && after < name) names.push_back(name);
  const std::string prefix = keys::description(name + "/");
  HANSA_TRY(const auto page, view.range(prefix, std::max(keys::description(after), prefix), limit));
  for (const meta::KeyValue& stored : page) names.push_back(stored.key.substr(keys::description_prefix.size()));
  if (names.size() > limit) names.pop_back();
  std::vector<oci::RepositoryName> found;
  for (const std::string& one : names) {
    HANSA_TRY(auto repository, oci::RepositoryName::parse(one));
    found.push_back(std::move(repository));
  }
  return found;
}

Result<Description> description_of(catalog::Snapshot& view, const oci::RepositoryName& repository) {
  HANSA_TRY(auto stored, catalog::find_record<Description>(view, keys::description(repository.text())));
  if (stored) return *std::move(stored);
  Description none;
  none.operation = no_description;
  return none;
}

Result<catalog::Plan> plan_describe(const catalog::Planning& planning, const DescriptionEdit& edit,
                                    const catalog::Author& author, Description& result) {
  HANSA_TRY(result, description_of(planning.view, edit.repository));
  if (!edit.version.empty() && edit.version != result.operation) return outdated_version();
  if (edit.text == result.text) return catalog::Plan{};
  meta::Commit commit = catalog::empty_commit(planning);
  HANSA_RETURN_IF_ERROR(catalog::require_open(planning.view, auth::namespace_of(edit.repository), commit));
  const std::string key = keys::description(edit.repository.text());
  HANSA_TRY(const meta::Revision mod, planning.view.mod_of(key));
  commit.compares.push_back({.key = key, .equals = mod});
  result.text = edit.text;
  result.operation = edit.text.empty() ? std::string(no_description) : planning.operation;
  if (edit.text.empty()) {
    commit.deletes.push_back(key);
  } else {
    HANSA_TRY(const auto state, planning.view.repository_state(edit.repository));
    if (!state || !state->populated()) return field_error(ErrorCode::not_found, "repository", "push to it first");
    catalog::put_record(commit, key, result);
  }
  catalog::Plan plan = catalog::plan_of(std::move(commit));
  catalog::add_activity(
      planning, {author, std::string(history::description_action), edit.repository.text(), "description", edit.text},
      plan);
  return plan;
}

bool is_mirrored(const std::string& name, const Claims& claims) {
  return std::ranges::any_of(claims.destinations, [&name](const std::string& one) { return reaches_into(one, name); });
}

Result<std::string> covered_by(catalog::Snapshot& view, const std::string& name, const Claims& claims) {
  std::string text;
  std::vector<std::string> names;
  HANSA_TRY(const auto repositories, repositories_in(view, name, "", max_covered_names + 1));
  for (const oci::RepositoryName& repository : repositories) names.push_back(repository.text());
  add_covered(text, "the repositories", std::exchange(names, {}));
  HANSA_TRY(names, caches_dropped_by(view, name));
  add_covered(text, "these caches, which it would remove:", std::exchange(names, {}));
  if (repositories.empty()) {
    HANSA_TRY(names, with_history(view, name));
    add_covered(text, "the history, with any kept images, of", std::exchange(names, {}));
  }
  for (const std::string& pattern : claims.patterns) {
    // A pattern for all names is not listed. It is a default, which every namespace replaces.
    const std::string_view first = std::string_view(pattern).substr(0, pattern.find('/'));
    if (first != "**" && first != "*" && reaches_into(pattern, name)) names.push_back(pattern);
  }
  add_covered(text, "the accessControl patterns", std::exchange(names, {}));
  for (const std::string& pattern : claims.destinations) {
    if (reaches_into(pattern, name)) names.push_back(pattern);
  }
  add_covered(text, "the mirror destinations", std::move(names));
  return text;
}

}  // namespace hansa::namespaces
