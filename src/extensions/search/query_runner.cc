#include "extensions/search/query_runner.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/strings.h"
#include "catalog/query/repository_kind.h"
#include "catalog/query/usage.h"
#include "extensions/accounts/descriptions.h"

namespace hansa::search {
namespace {

Result<ManifestRow> resolve_existing(ImageReader& reader, const std::string& reference) {
  HANSA_RETURN_IF_ERROR(check_texts({reference}));
  HANSA_TRY(auto row, reader.resolve(reference));
  if (!row) return make_error(ErrorCode::not_found, Subject::manifest, "the repository has no such tag or digest");
  return *std::move(row);
}

}  // namespace

Result<void> check_texts(std::initializer_list<std::string_view> texts) {
  if (std::ranges::all_of(texts, [](std::string_view text) { return text.size() <= max_text_bytes; })) return {};
  return make_error(ErrorCode::invalid, Subject::request,
                    fmt::format("a search text may have at most {} bytes", max_text_bytes));
}

Result<void> check_filter(const Filter& filter) {
  if (std::max({filter.os.size(), filter.arch.size(), filter.kinds.size()}) > max_filter_values) {
    return make_error(ErrorCode::invalid, Subject::request,
                      fmt::format("a search filter may list at most {} values", max_filter_values));
  }
  for (const auto* values : {&filter.os, &filter.arch}) {
    for (const std::string& value : *values) HANSA_RETURN_IF_ERROR(check_texts({value}));
  }
  return {};
}

Result<void> QueryRunner::check_sort(Sort sort) const {
  if (sort != Sort::severity || scans_ != nullptr) return {};
  return make_error(ErrorCode::invalid, Subject::request,
                    "sorting by 'SEVERITY' is not supported while cve search is disabled");
}

// The errors do not repeat the name, which need not be valid UTF-8.
Result<const RepositoryEntry*> QueryRunner::find_readable(const std::string& name) const {
  const auto valid = oci::RepositoryName::parse(name);
  if (valid && !caller_.access.may(auth::Action::read, *valid)) {
    return make_error(ErrorCode::denied, Subject::repository, "the caller may not read this repository");
  }
  const RepositoryEntry* entry = valid ? table_.find(name) : nullptr;
  if (entry == nullptr) return make_error(ErrorCode::not_found, Subject::repository, "there is no such repository");
  return entry;
}

Result<Repository> QueryRunner::read_repository(const RepositoryEntry& entry, const Detail& detail) {
  HANSA_TRY(Repository repository, ImageReader(connection_, entry, detail, budget_).repository());
  if (repository.newest) HANSA_RETURN_IF_ERROR(add_scans(*repository.newest, detail));
  repository.starred = std::ranges::binary_search(caller_.marks.stars, entry.name);
  repository.bookmarked = std::ranges::binary_search(caller_.marks.bookmarks, entry.name);
  HANSA_TRY(repository.description, catalog_.read(accounts::description_text, entry.name));
  HANSA_TRY(const auto name, oci::RepositoryName::parse(entry.name));
  HANSA_TRY(auto kind, catalog_.read(catalog::kind_record, name));
  repository.cache_of = std::move(kind.record.upstream);
  if (detail.untagged_size) {
    HANSA_TRY(const catalog::Space space,
              catalog_.read([&](catalog::Snapshot& view) { return catalog::Usage(view).space_in(name); }));
    repository.untagged_size = space.untagged;
  }
  return repository;
}

Result<std::vector<std::string>> QueryRunner::described_with(const std::string& text, std::string_view name_prefix) {
  if (text.size() < min_text_in_descriptions) return std::vector<std::string>();
  return catalog_.read([&](catalog::Snapshot& view) {
    return accounts::find_described(view, name_prefix, [&](std::string_view description) -> Result<bool> {
      HANSA_RETURN_IF_ERROR(budget_.spend());
      return contains_ignoring_case(description, text);
    });
  });
}

void QueryRunner::note_truncated_entries(ReadSet& read_set, const std::string& only) {
  const auto note = [&](const RepositoryEntry& entry) {
    if (entry.truncated && read_set.contains(entry)) budget_.note_omission("summary");
  };
  if (only.empty()) {
    for (const auto& chunk : table_.chunks()) {
      if (chunk->summary().truncated) chunk->for_each(note);
    }
  } else if (const RepositoryEntry* entry = table_.find(only)) {
    note(*entry);
  }
}

Result<Page<Repository>> QueryRunner::repositories(const RepositoryQuery& query) {
  HANSA_RETURN_IF_ERROR(check_texts({query.text}));
  HANSA_RETURN_IF_ERROR(check_filter(query.filter));
  HANSA_RETURN_IF_ERROR(check_sort(query.page.sort));
  RepositoryQuery cleaned = query;
  cleaned.text = strings::trim(query.text, "/");
  ReadSet read_set = readable();
  if (query.filter.names_platforms()) note_truncated_entries(read_set);
  HANSA_TRY(const auto described, described_with(cleaned.text, query.filter.name_space));
  HANSA_TRY(const auto matches, select_repositories(table_, read_set, cleaned, caller_.marks, described));
  Page<Repository> page{.items = {}, .total = matches.total};
  page.items.reserve(matches.items.size());
  for (const Match& match : matches.items) {
    HANSA_TRY(Repository repository, read_repository(*match.repository, query.detail));
    repository.rank = rank_of(cleaned.text, repository.name).value_or(rank_of_description);
    page.items.push_back(std::move(repository));
  }
  return page;
}

RowReader::Found QueryRunner::collect_into(ManifestSet& manifests) {
  return [this, &manifests](ManifestId id) {
    if (id != 0) manifests.insert(id);
    return budget_.spend();
  };
}

Result<Page<Image>> QueryRunner::read_images(const ImageQuery& query, const ManifestSet* manifests) {
  if (query.page.sort == Sort::stars) {
    return make_error(ErrorCode::invalid, Subject::request, "images cannot be sorted by stars");
  }
  HANSA_RETURN_IF_ERROR(check_sort(query.page.sort));
  ReadSet read_set = readable();
  if (manifests != nullptr || query.filter.names_platforms()) note_truncated_entries(read_set, query.repository);
  HANSA_TRY(const auto matches, select_images(table_, summary_, read_set, budget_, query, manifests));
  Page<Image> page{.items = {}, .total = matches.total};
  page.items.reserve(matches.items.size());
  for (const Match& match : matches.items) {
    HANSA_TRY(const TagEntry tag, summary_.tag(match.tag));
    HANSA_TRY(Image image, ImageReader(connection_, *match.repository, query.detail, budget_).image(tag, manifests));
    HANSA_RETURN_IF_ERROR(add_scans(image, query.detail));
    page.items.push_back(std::move(image));
  }
  return page;
}

Result<Page<Image>> QueryRunner::images(const ImageQuery& query) {
  HANSA_RETURN_IF_ERROR(check_texts({query.tag_prefix, query.tag_contains, query.digest.value_or("")}));
  HANSA_RETURN_IF_ERROR(check_filter(query.filter));
  if (!query.digest) return read_images(query, nullptr);
  ManifestSet manifests;
  HANSA_RETURN_IF_ERROR(rows_.find_by_digest(*query.digest, collect_into(manifests)));
  return read_images(query, &manifests);
}

Result<TaggedImages> QueryRunner::tagged_images(const TaggedImageQuery& query) {
  HANSA_RETURN_IF_ERROR(check_texts({query.tag_contains}));
  HANSA_RETURN_IF_ERROR(check_sort(query.page.sort));
  HANSA_TRY(const RepositoryEntry* entry, find_readable(query.repository));
  HANSA_TRY(const FirstTags first, select_first_tags(*entry, summary_, budget_, query));
  TaggedImages found{.page = {.items = {}, .total = first.matches.images}, .tag_count = first.matches.tags};
  for (const TagId& id : first.tags) {
    TaggedImage& one = found.page.items.emplace_back();
    HANSA_TRY(const TagEntry tag, summary_.tag(id));
    HANSA_TRY(one.image, ImageReader(connection_, *entry, query.detail, budget_).image(tag));
    HANSA_RETURN_IF_ERROR(add_scans(one.image, query.detail));
    HANSA_RETURN_IF_ERROR(summary_.read_tags(id.manifest, query.tag_contains, one));
  }
  return found;
}

Result<Totals> QueryRunner::totals() {
  ReadSet read_set = readable();
  note_truncated_entries(read_set);
  HANSA_TRY(Totals totals, count_totals(table_, read_set));
  if (totals.platforms.size() == max_listed_platforms) budget_.note_omission("summary");
  return totals;
}

Result<Repository> QueryRunner::repository(const std::string& name, const Detail& detail) {
  HANSA_TRY(const RepositoryEntry* entry, find_readable(name));
  return read_repository(*entry, detail);
}

Result<Image> QueryRunner::image(const std::string& repository, const std::string& reference, const Detail& detail) {
  HANSA_TRY(const RepositoryEntry* entry, find_readable(repository));
  ImageReader reader(connection_, *entry, detail, budget_);
  HANSA_TRY(const ManifestRow root, resolve_existing(reader, reference));
  HANSA_TRY(const auto tag, summary_.tag(repository, reference));
  HANSA_TRY(Image image, reader.image(root, tag ? &*tag : nullptr));
  HANSA_RETURN_IF_ERROR(add_scans(image, detail));
  return image;
}

Result<Page<Image>> QueryRunner::related(const RelatedQuery& query) {
  HANSA_TRY(const RepositoryEntry* entry, find_readable(query.repository));
  ImageReader reader(connection_, *entry, query.detail, budget_);
  HANSA_TRY(ManifestRow root, resolve_existing(reader, query.reference));
  if (!query.manifest.empty()) {
    HANSA_TRY(root, resolve_existing(reader, query.manifest));
  }
  HANSA_TRY(const ImageTree tree, reader.tree(root));
  ManifestSet manifests;
  const RowReader::Found found = collect_into(manifests);
  for (const Leaf& leaf : tree.leaves) {
    if (leaf.row->outline.blobs.size() > max_related_layers + 1) budget_.note_omission("layers");
    HANSA_RETURN_IF_ERROR(query.relation == Relation::base ? rows_.find_bases(*leaf.row, found)
                                                           : rows_.find_derived(*leaf.row, found));
  }
  return read_images({.page = query.page, .detail = query.detail}, &manifests);
}

Result<std::vector<Referrer>> QueryRunner::referrers(const std::string& repository, const std::string& digest) {
  HANSA_RETURN_IF_ERROR(check_texts({digest}));
  const auto entry = find_readable(repository);
  if (!entry && entry.error().code == ErrorCode::not_found) return std::vector<Referrer>();
  if (!entry) return entry.error();
  return ImageReader(connection_, **entry, {}, budget_).referrers(digest);
}

}  // namespace hansa::search
