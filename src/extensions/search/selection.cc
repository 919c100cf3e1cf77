#include "extensions/search/selection.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <limits>
#include <set>
#include <utility>

#include "extensions/search/image_tree.h"
#include "extensions/search/scan_table.h"

#include <absl/strings/ascii.h>

#include "base/strings.h"

namespace hansa::search {
namespace {

// Collects the requested page from matches that arrive in the order of their names. It keeps only the best of them, so
// its memory does not grow with the table.
class PageCollector {
 public:
  explicit PageCollector(const PageRequest& request)
      : offset_(std::min<std::size_t>(request.offset, std::numeric_limits<std::uint32_t>::max())),
        keep_(offset_ + std::min(request.limit.value_or(max_page_items + 1), max_page_items + 1)),
        reversed_(request.sort == Sort::name_descending) {}

  // Lower keys come first.
  void add(std::int64_t key, Match match) {
    ++total_;
    const Item item{{key, reversed_ ? -total_ : total_}, match};
    if (cutoff_ && item.order > *cutoff_) return;
    items_.push_back(item);
    if (items_.size() > 2 * keep_ + min_batch) drop_surplus();
  }

  Result<Page<Match>> finish(ReadSet& readable) && {
    HANSA_RETURN_IF_ERROR(readable.finish());
    drop_surplus();
    Page<Match> page{.items = {}, .total = static_cast<std::uint64_t>(total_)};
    if (items_.size() <= offset_) return page;
    if (items_.size() - offset_ > max_page_items) {
      return make_error(
          ErrorCode::too_large,
          fmt::format("a page of search results may have at most {} items; set a lower limit", max_page_items));
    }
    const auto first = items_.begin() + static_cast<std::ptrdiff_t>(offset_);
    std::ranges::nth_element(items_, first, {}, &Item::order);
    std::ranges::sort(first, items_.end(), {}, &Item::order);
    for (auto item = first; item != items_.end(); ++item) page.items.push_back(item->match);
    return page;
  }

 private:
  using Order = std::pair<std::int64_t, std::int64_t>;
  struct Item {
    Order order;
    Match match;
  };
  static constexpr std::size_t min_batch = 256;

  void drop_surplus() {
    if (items_.size() <= keep_) return;
    std::ranges::nth_element(items_, items_.begin() + static_cast<std::ptrdiff_t>(keep_), {}, &Item::order);
    cutoff_ = items_[keep_].order;
    items_.resize(keep_);
  }

  const std::size_t offset_;
  const std::size_t keep_;
  const bool reversed_;
  std::int64_t total_ = 0;
  std::vector<Item> items_;
  std::optional<Order> cutoff_;  // No later item can be on the page.
};

// Returns a key that sorts high values first.
template <class Number>
std::int64_t descending(Number value) {
  return ~static_cast<std::int64_t>(value);
}

// `entry` is a RepositoryEntry or a TagEntry. Returns 0 for the orders that do not depend on these figures.
template <class Entry>
std::int64_t sort_key(Sort sort, const Entry& entry) {
  switch (sort) {
    case Sort::updated: return descending(entry.updated);
    case Sort::downloads: return descending(entry.downloads);
    case Sort::size: return descending(entry.size);
    case Sort::pushed: return descending(entry.tagged);
    default: return 0;
  }
}

bool same_letter(char a, char b) {
  return absl::ascii_tolower(static_cast<unsigned char>(a)) == absl::ascii_tolower(static_cast<unsigned char>(b));
}

bool accepts(const std::vector<std::string>& wanted, const std::string& value) {
  const auto equals = [&value](const std::string& one) { return strings::equal_ignoring_case(one, value); };
  return wanted.empty() || std::ranges::any_of(wanted, equals);
}

bool accepts(const Filter& filter, const Platform& platform) {
  return accepts(filter.os, platform.os) && accepts(filter.arch, platform.arch);
}

bool accepts_content(const Filter& filter, const TagEntry& tag) {
  return (!filter.signed_only || tag.is_signed) &&
         (filter.kinds.empty() || std::ranges::find(filter.kinds, tag.kind) != filter.kinds.end());
}

bool accepts_mark(const std::optional<bool>& wanted, const std::vector<std::string>& marked, const std::string& name) {
  return !wanted || *wanted == std::ranges::binary_search(marked, name);
}

bool accepts_repository(const Filter& filter, const RepositoryEntry& repository, const accounts::Marks& marks) {
  const auto has_platform = [&filter](const PlatformEntry& one) {
    return one.configured && accepts(filter, one.platform);
  };
  if ((filter.needs_platform || filter.names_platforms()) && std::ranges::none_of(repository.platforms, has_platform)) {
    return false;
  }
  return accepts_content(filter, repository.tags[repository.newest]) &&
         accepts_mark(filter.starred, marks.stars, repository.name) &&
         accepts_mark(filter.bookmarked, marks.bookmarks, repository.name);
}

bool accepts_image(const ImageQuery& query, const ManifestSet* manifests, const RepositoryEntry& repository,
                   const TagEntry& tag) {
  if (!tag.name.starts_with(query.tag_prefix) || !accepts_content(query.filter, tag)) return false;
  if (!contains_ignoring_case(tag.name, query.tag_contains)) return false;
  const bool any_manifest = manifests == nullptr || manifests->contains(tag.manifest);
  const bool any_platform = !query.filter.names_platforms();
  if (any_manifest && any_platform) return true;
  return std::ranges::any_of(repository.leaves_of(tag), [&](const LeafEntry& leaf) {
    if (!any_manifest && !manifests->contains(leaf.id)) return false;
    return any_platform || (leaf.platform != LeafEntry::no_platform &&
                            accepts(query.filter, repository.platforms[leaf.platform].platform));
  });
}

std::string_view last_segment(std::string_view path) {
  return path.substr(path.rfind('/') + 1);  // Without a slash, this starts at 0.
}

std::optional<int> weighted_position(std::string_view part, std::string_view text, int weight) {
  const std::size_t position = text.find(part);
  return position == std::string_view::npos ? std::nullopt : std::optional(static_cast<int>(position + 1) * weight);
}

}  // namespace

bool contains_ignoring_case(std::string_view text, std::string_view part) {
  return part.empty() || !std::ranges::search(text, part, same_letter).empty();
}

std::optional<int> rank_of(std::string_view text, std::string_view name) {
  constexpr int in_last_segment = 1;
  constexpr int in_first_segment = 10;
  constexpr int elsewhere = 100;
  if (text.empty()) return in_last_segment;
  if (text == name) return 0;
  const std::string_view last = last_segment(text);
  const std::string_view leading = text.substr(0, text.size() - last.size());
  if (name.starts_with(leading)) {
    if (const auto rank = weighted_position(last, last_segment(name), in_last_segment)) return rank;
  }
  if (const auto rank = weighted_position(text, name.substr(0, name.find('/')), in_first_segment)) return rank;
  if (name.starts_with(text)) return in_first_segment;
  return weighted_position(text, name, elsewhere);
}

Result<Page<Match>> select_repositories(const Table& table, ReadSet& readable, const RepositoryQuery& query,
                                        const accounts::Marks& marks, const std::vector<std::string>& described) {
  PageCollector page(query.page);
  const Sort sort = query.page.sort;
  table.for_each([&](const RepositoryEntry& repository) {
    if (repository.tags.empty()) return;
    auto rank = rank_of(query.text, repository.name);
    if (!rank && std::ranges::binary_search(described, repository.name)) rank = rank_of_description;
    if (!rank || !accepts_repository(query.filter, repository, marks) || !readable.contains(repository)) return;
    std::int64_t key = sort_key(sort, repository);
    if (sort == Sort::relevance) key = *rank;
    if (sort == Sort::stars) key = descending(repository.stars);
    if (sort == Sort::severity) key = descending(danger_of(repository, repository.tags[repository.newest]));
    page.add(key, {.repository = &repository});
  });
  return std::move(page).finish(readable);
}

Result<Page<Match>> select_images(const Table& table, ReadSet& readable, const ImageQuery& query,
                                  const ManifestSet* manifests) {
  PageCollector page(query.page);
  const auto add_images = [&](const RepositoryEntry& repository) {
    for (const TagEntry& tag : repository.tags) {
      if (!accepts_image(query, manifests, repository, tag)) continue;
      if (!readable.contains(repository)) return;
      const Sort sort = query.page.sort;
      page.add(sort == Sort::severity ? descending(danger_of(repository, tag)) : sort_key(sort, tag),
               {.repository = &repository, .tag = &tag});
    }
  };
  if (query.repository.empty()) {
    table.for_each(add_images);
  } else if (const RepositoryEntry* repository = table.find(query.repository)) {
    add_images(*repository);
  }
  return std::move(page).finish(readable);
}

Result<Totals> count_totals(const Table& table, ReadSet& readable) {
  Totals totals;
  std::set<Platform> platforms;
  table.for_each([&](const RepositoryEntry& repository) {
    if (repository.tags.empty() || !readable.contains(repository)) return;
    ++totals.repositories;
    totals.tags += repository.tags.size();
    totals.size = add_sizes(totals.size, repository.size);
    for (const auto& [platform, configured] : repository.platforms) {
      if (configured && platforms.size() < max_listed_platforms) platforms.insert(platform);
    }
  });
  HANSA_RETURN_IF_ERROR(readable.finish());
  totals.platforms.assign(platforms.begin(), platforms.end());
  return totals;
}

}  // namespace hansa::search
