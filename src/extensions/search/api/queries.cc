#include "extensions/search/api/queries.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "base/oci/digest.h"
#include "extensions/search/api/arguments.h"
#include "extensions/search/api/objects.h"
#include "extensions/search/api/vulnerabilities.h"
#include "extensions/search/graphql/introspection.h"

namespace hansa::api::search {
namespace {

using graphql::Field;
using graphql::Output;
using hansa::search::Image;
using hansa::search::Page;
using hansa::search::Referrer;
using hansa::search::Repository;
using hansa::search::Sort;

Output items_output(const Page<Image>& page, const auth::Access& caller) {
  return graphql::list(page.items, [&](const Image& image) { return image_output(image, caller); });
}

Output items_output(const Page<Repository>& page, const auth::Access& caller) {
  return graphql::list(page.items, [&](const Repository& repository) { return repository_output(repository, caller); });
}

// Serves PaginatedImagesResult, PaginatedReposResult and GlobalSearchResult. `items` is the field with the page.
template <class Item>
Output page_output(const Page<Item>& page, const auth::Access& caller, std::string_view items = "Results",
                   std::optional<std::uint64_t> unchecked = std::nullopt) {
  return graphql::object([&page, &caller, items, unchecked](std::string_view field) -> Output {
    if (field == "Page") return page_info_output(page.total, page.items.size());
    if (field == items) return items_output(page, caller);
    if (field == "UncheckedCount") return unchecked ? Output(*unchecked) : Output();
    return field == "Repos" ? Output() : Output(Output::List{});
  });
}

bool has_child(const Field& field, std::string_view name) {
  return std::ranges::any_of(field.fields, [&](const Field& child) { return child.name() == name; });
}

bool needs_scanner(const Field& field) {
  return field.name().contains("CVE");
}

// The state of the index needs no session, so a client can learn why other queries fail.
bool reads_index(const Field& field) {
  if (field.name() != "Catalog") return !graphql::is_introspection(field);
  return std::ranges::any_of(field.fields, [](const Field& child) {
    return !child.name().starts_with("Index") && child.name() != "__typename";
  });
}

// An empty list or an empty type accepts every referrer.
bool has_wanted_type(const Referrer& referrer, const graphql::Value& types) {
  return types.items.empty() || std::ranges::any_of(types.items, [&](const graphql::Value& type) {
           return type.text.empty() || type.text == referrer.artifact_type;
         });
}

}  // namespace

template <class Data>
const Data& Queries::keep(Data data) {
  const auto kept = std::make_shared<Data>(std::move(data));
  signatures_.collect(*kept);
  kept_ = kept;
  return *kept;
}

io::Task<void> Queries::open(const std::vector<Field>& fields) {
  if (std::ranges::none_of(fields, reads_index)) co_return;
  auto session = co_await search_.open(caller_);
  if (session) {
    session_ = *std::move(session);
  } else {
    failure_ = std::move(session).error();
  }
}

io::Task<Result<Output>> Queries::resolve(const Field& field) {
  const std::string& name = field.name();
  // An empty list would say that there are no vulnerabilities.
  if (needs_scanner(field) && !search_.has_scans())
    co_return make_error(ErrorCode::unsupported, "cve search is disabled");
  if (failure_ && reads_index(field)) co_return *failure_;
  if (name == "CVEListForImage" || name == "CVEDiffListForImages") co_return co_await vulnerabilities(field);
  if (name == "ImageListForCVE" || name == "ImageListWithCVEFixed") co_return co_await list_affected(field);
  if (name == "Catalog") co_return co_await catalog(field);
  if (name == "GlobalSearch") co_return co_await global_search(field);
  if (name == "Repository") co_return co_await repository(field);
  if (name == "ExpandedRepoInfo") co_return co_await expanded_repository(field);
  if (name == "Image") co_return co_await image(field);
  if (name == "TaggedImages") co_return co_await list_tagged_images(field);
  if (name == "Referrers") co_return co_await referrers(field);
  if (name == "BaseImageList" || name == "DerivedImageList") co_return co_await list_related(field);
  if (name == "ImageList" || name == "ImageListForDigest" || name == "Tags") co_return co_await list_images(field);
  if (name == "RepoListWithNewestImage" || name == "StarredRepos" || name == "BookmarkedRepos") {
    co_return co_await list_repositories(field);
  }
  co_return graphql::unresolved(name);
}

io::Task<Result<void>> Queries::verify_signatures(const Field& field) {
  Result<void> filled;
  if (field.selects("SignatureInfo")) filled = co_await signatures_.fill();
  signatures_.clear();
  co_return filled;
}

Queries::Answer Queries::list_repositories(const Field& field) {
  HANSA_CO_TRY(auto query, repository_query(field, Sort::updated));
  if (field.name() == "StarredRepos") query.filter.starred = true;
  if (field.name() == "BookmarkedRepos") query.filter.bookmarked = true;
  HANSA_CO_TRY(auto page, co_await session_->repositories(std::move(query)));
  co_return page_output(keep(std::move(page)), caller_);
}

Queries::Answer Queries::list_images(const Field& field) {
  HANSA_CO_TRY(auto query, image_query(field, field.name() == "Tags" ? Sort::updated : Sort::relevance));
  query.repository = field.arguments["repo"].text;
  query.tag_contains = field.arguments["query"].text;
  if (const graphql::Value* digest = field.arguments.find("id")) query.digest = digest->text;
  if (const std::string& digest = field.arguments["digest"].text; !digest.empty()) query.digest = digest;
  HANSA_CO_TRY(auto page, co_await session_->images(std::move(query)));
  co_return page_output(keep(std::move(page)), caller_);
}

Queries::Answer Queries::list_tagged_images(const Field& field) {
  HANSA_CO_TRY(const auto images, image_query(field, Sort::updated));
  hansa::search::TaggedImageQuery query{.repository = field.arguments["repo"].text,
                                        .tag_contains = field.arguments["query"].text,
                                        .page = images.page,
                                        .detail = images.detail};
  auto found = co_await session_->tagged_images(std::move(query));
  if (!found && !is_missing_or_hidden(found.error())) co_return std::move(found).error();
  co_return tagged_images_output(keep(std::move(found).value_or(hansa::search::TaggedImages{})), caller_);
}

Queries::Answer Queries::list_related(const Field& field) {
  using hansa::search::Relation;
  HANSA_CO_TRY(auto query, related_query(field, field.name() == "BaseImageList" ? Relation::base : Relation::derived));
  auto page = co_await session_->related(std::move(query));
  if (!page) co_return lookup_error(std::move(page).error(), "repository not found", field.arguments["image"].text);
  co_return page_output(keep(*std::move(page)), caller_);
}

Queries::Answer Queries::list_affected(const Field& field) {
  hansa::search::AffectedQuery query{.id = field.arguments["id"].text, .fixed = field.name() != "ImageListForCVE"};
  HANSA_CO_TRY(query.images, image_query(field, Sort::updated));
  query.images.repository = field.arguments["image"].text;
  auto found = co_await session_->affected(std::move(query));
  if (!found) co_return lookup_error(std::move(found).error(), unknown_repository);
  co_return page_output(keep(std::move(found->page)), caller_, "Results", found->unchecked);
}

Queries::Answer Queries::vulnerabilities(const Field& field) {
  const auto query = field.name() == "CVEListForImage" ? list_vulnerabilities : compare_vulnerabilities;
  HANSA_CO_TRY(VulnerabilityAnswer answer, co_await query(*session_, field));
  if (auto* error = std::get_if<graphql::QueryError>(&answer)) co_return Output(std::move(*error));
  co_return vulnerabilities_output(keep(std::get<VulnerabilityList>(std::move(answer))));
}

Queries::Answer Queries::global_search(const Field& field) {
  HANSA_CO_TRY(GlobalQuery query, global_query(field));
  if (auto* images = std::get_if<hansa::search::ImageQuery>(&query)) {
    HANSA_CO_TRY(auto page, co_await session_->images(std::move(*images)));
    co_return page_output(keep(std::move(page)), caller_, "Images");
  }
  const auto& repositories = std::get<hansa::search::RepositoryQuery>(query);
  HANSA_CO_TRY(auto page, co_await session_->repositories(repositories));
  if (auto by_digest = as_digest_query(repositories); by_digest && page.total == 0) {
    HANSA_CO_TRY(auto images, co_await session_->images(*std::move(by_digest)));
    if (images.total > 0) co_return page_output(keep(std::move(images)), caller_, "Images");
  }
  co_return page_output(keep(std::move(page)), caller_, "Repos");
}

Queries::Answer Queries::repository(const Field& field) {
  auto found = co_await session_->repository(field.arguments["name"].text, detail_of(field));
  if (found) co_return repository_output(keep(*std::move(found)), caller_);
  if (is_missing_or_hidden(found.error())) co_return Output();
  co_return std::move(found).error();
}

Queries::Answer Queries::expanded_repository(const Field& field) {
  const std::string& name = field.arguments["repo"].text;
  auto summary = co_await session_->repository(name, detail_of(field));
  if (!summary) co_return lookup_error(std::move(summary).error(), unknown_repository);
  Page<Image> images;
  if (has_child(field, "Images")) {
    hansa::search::ImageQuery query{.repository = name, .page = {.sort = Sort::updated}, .detail = detail_of(field)};
    HANSA_CO_TRY(images, co_await session_->images(std::move(query)));
  }
  const auto& info = keep(std::pair(*std::move(summary), std::move(images)));
  co_return graphql::object([this, &info](std::string_view member) {
    return member == "Summary" ? repository_output(info.first, caller_) : items_output(info.second, caller_);
  });
}

Queries::Answer Queries::image(const Field& field) {
  const std::string& text = field.arguments["image"].text;
  HANSA_CO_TRY(const ImageName name, parse_image_name(text));
  auto found = co_await session_->image(name.repository, name.reference, detail_of(field));
  if (!found) co_return lookup_error(std::move(found).error(), unknown_repository, text);
  co_return image_output(keep(*std::move(found)), caller_);
}

Queries::Answer Queries::referrers(const Field& field) {
  const std::string& digest = field.arguments["digest"].text;
  if (!oci::Digest::parse(digest)) {
    co_return make_error(ErrorCode::invalid, Subject::digest,
                         "bad digest string from request " + graphql::in_quotes(digest));
  }
  auto found = co_await session_->referrers(field.arguments["repo"].text, digest);
  if (!found && is_missing_or_hidden(found.error())) co_return Output(Output::List{});
  if (!found) co_return std::move(found).error();
  std::erase_if(*found, [&](const Referrer& referrer) {
    return referrer.is_signature || !has_wanted_type(referrer, field.arguments["type"]);
  });
  co_return graphql::list(keep(*std::move(found)), referrer_output);
}

Queries::Answer Queries::catalog(const Field& field) {
  hansa::search::Totals totals;
  if (reads_index(field)) {
    HANSA_CO_TRY(totals, co_await session_->totals());
  }
  const auto& summary = keep(std::pair(std::move(totals), search_.status()));
  co_return catalog_output(summary.first, summary.second);
}

}  // namespace hansa::api::search
