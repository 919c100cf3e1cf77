#include "extensions/search/api/arguments.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/strings.h"
#include "net/http/protocol/text.h"

namespace hansa::api::search {
namespace {

using hansa::search::Filter;
using hansa::search::Kind;
using hansa::search::PageRequest;
using hansa::search::Sort;

constexpr std::array<std::pair<std::string_view, Sort>, 12> sort_criteria{{{"RELEVANCE", Sort::relevance},
                                                                           {"UPDATE_TIME", Sort::updated},
                                                                           {"ALPHABETIC_ASC", Sort::name},
                                                                           {"ALPHABETIC_DSC", Sort::name_descending},
                                                                           {"STARS", Sort::stars},
                                                                           {"DOWNLOADS", Sort::downloads},
                                                                           {"SEVERITY", Sort::severity},
                                                                           {"SIZE", Sort::size},
                                                                           {"PUSH_TIME", Sort::pushed},
                                                                           {"PULL_TIME", Sort::pulled},
                                                                           {"NATURAL_ASC", Sort::natural},
                                                                           {"NATURAL_DSC", Sort::natural_descending}}};

Error bad_argument(std::string message) {
  return make_error(ErrorCode::invalid, Subject::request, std::move(message));
}

// Returns a search text or the value of a filter in lower case and without outer white space.
Result<std::string> clean_text(std::string_view text, std::string_view parameter) {
  if (text.size() > hansa::search::max_text_bytes) {
    return bad_argument(fmt::format("max string size limit exceeded for {} parameter. max={} current={}", parameter,
                                    hansa::search::max_text_bytes, text.size()));
  }
  return strings::lower(strings::trim(text));
}

Result<std::vector<std::string>> filter_values(const graphql::Value& list, std::string_view parameter) {
  std::vector<std::string> values;
  for (const graphql::Value& item : list.items) {
    HANSA_TRY(std::string value, clean_text(item.text, parameter));
    if (!value.empty()) values.push_back(std::move(value));
  }
  return values;
}

Result<Filter> filter_of(const graphql::Value& input) {
  Filter filter;
  HANSA_TRY(filter.os, filter_values(input["Os"], "os"));
  HANSA_TRY(filter.arch, filter_values(input["Arch"], "arch"));
  HANSA_TRY(filter.name_space, clean_text(input["Namespace"].text, "namespace"));
  filter.needs_platform = !input["Os"].is_null() || !input["Arch"].is_null();
  filter.signed_only = input["HasToBeSigned"].boolean().value_or(false);
  filter.starred = input["IsStarred"].boolean();
  filter.bookmarked = input["IsBookmarked"].boolean();
  const std::string& wanted = input["Kind"].text;
  for (const Kind kind :
       {Kind::image, Kind::index, Kind::helm_chart, Kind::build_cache, Kind::signature, Kind::sbom, Kind::other}) {
    if (kind_name(kind) == wanted) filter.kinds.push_back(kind);
  }
  if (filter.kinds.empty() && !wanted.empty())
    return bad_argument("the filter Kind must be image, chart, cache or artifact");
  return filter;
}

// `items` is "repos", "images" or "CVEs".
bool can_sort(std::string_view items, Sort order) {
  if (items == "CVEs") return order == Sort::severity || order == Sort::name || order == Sort::name_descending;
  return order != Sort::stars || items == "repos";
}

Result<PageRequest> page_of(const graphql::Field& field, Sort order, std::string_view items) {
  const graphql::Value& input = field.arguments["requestedPage"];
  const std::int32_t limit = input["limit"].integer().value_or(0);
  const std::int32_t offset = input["offset"].integer().value_or(0);
  if (limit < 0) return bad_argument("pagination limit has negative value");
  if (offset < 0) return bad_argument("pagination offset has negative value");
  PageRequest page{.offset = static_cast<std::size_t>(offset), .sort = order};
  if (limit > 0 || offset > 0) page.limit = static_cast<std::size_t>(limit);
  if (input["sortBy"].is_null()) return page;
  const std::string& name = input["sortBy"].text;
  const auto known = std::ranges::find(sort_criteria, name, &std::pair<std::string_view, Sort>::first);
  if (known == sort_criteria.end() || !can_sort(items, known->second)) {
    return bad_argument("sorting " + std::string(items) + " by '" + name + "' is not supported");
  }
  page.sort = known->second;
  return page;
}

}  // namespace

hansa::search::Detail detail_of(const graphql::Field& field) {
  return {.newest_image = field.selects("NewestImage"),
          .history = field.selects("History"),
          .referrers = field.selects("Referrers"),
          .scans = field.selects("Vulnerabilities"),
          .untagged_size = field.selects("UntaggedSize")};
}

Result<hansa::search::RepositoryQuery> repository_query(const graphql::Field& field, Sort order) {
  hansa::search::RepositoryQuery query{.detail = detail_of(field)};
  HANSA_TRY(query.filter, filter_of(field.arguments["filter"]));
  HANSA_TRY(query.page, page_of(field, order, "repos"));
  return query;
}

Result<hansa::search::ImageQuery> image_query(const graphql::Field& field, Sort order) {
  hansa::search::ImageQuery query{.detail = detail_of(field)};
  HANSA_TRY(query.filter, filter_of(field.arguments["filter"]));
  HANSA_TRY(query.page, page_of(field, order, "images"));
  return query;
}

Result<GlobalQuery> global_query(const graphql::Field& field) {
  HANSA_TRY(const std::string cleaned, clean_text(field.arguments["query"].text, "query"));
  const std::string_view text = strings::trim(cleaned, "/");
  if (text.find_first_of(":@") == std::string_view::npos) {
    HANSA_TRY(auto repositories, repository_query(field, Sort::relevance));
    repositories.text = text;
    return GlobalQuery(std::move(repositories));
  }
  const std::size_t colon = text.find(':');
  if (colon == std::string_view::npos || text == ":") {
    return bad_argument("invalid search query; use text, repository:tag, :tag or sha256:hex");
  }
  HANSA_TRY(auto images, image_query(field, Sort::relevance));
  const std::string_view before = text.substr(0, colon);
  const std::string_view after = text.substr(colon + 1);
  if (before == "sha256") {
    images.digest = text;
  } else if (before.empty()) {
    images.tag_contains = after;
  } else if (after.contains(':')) {
    return bad_argument("failed to parse search text, invalid format; use repository:tag with one colon");
  } else {
    images.repository = before;
    images.tag_prefix = after;
  }
  return GlobalQuery(std::move(images));
}

std::optional<hansa::search::ImageQuery> as_digest_query(const hansa::search::RepositoryQuery& query) {
  constexpr std::size_t min_digits = 7;  // Fewer match some digest of a large registry by chance.
  constexpr std::size_t max_digits = 64;
  const std::string& text = query.text;
  const Filter& filter = query.filter;
  const bool is_hex = text.find_first_not_of("0123456789abcdef") == std::string::npos;
  const bool needs_repositories = query.page.sort == Sort::stars || !filter.name_space.empty() ||
                                  filter.starred.has_value() || filter.bookmarked.has_value();
  if (!is_hex || text.size() < min_digits || text.size() > max_digits || needs_repositories) return std::nullopt;
  return hansa::search::ImageQuery{
      .digest = "sha256:" + text, .filter = filter, .page = query.page, .detail = query.detail};
}

Result<hansa::search::RelatedQuery> related_query(const graphql::Field& field, hansa::search::Relation relation) {
  HANSA_TRY(ImageName name, parse_image_name(field.arguments["image"].text));
  HANSA_TRY(const PageRequest page, page_of(field, Sort::updated, "images"));
  return hansa::search::RelatedQuery{.relation = relation,
                                     .repository = std::move(name.repository),
                                     .reference = std::move(name.reference),
                                     .manifest = field.arguments["digest"].text,
                                     .page = page,
                                     .detail = detail_of(field)};
}

Result<hansa::search::FindingQuery> finding_query(const graphql::Field& field) {
  hansa::search::FindingQuery query{.text = field.arguments["searchedCVE"].text,
                                    .excluded = field.arguments["excludedCVE"].text};
  HANSA_TRY(query.page, page_of(field, Sort::severity, "CVEs"));
  const std::string& severity = field.arguments["severity"].text;
  query.severity = scan::parse_severity(severity);
  if (!query.severity && !severity.empty())
    return bad_argument("severity must be UNKNOWN, LOW, MEDIUM, HIGH or CRITICAL");
  return query;
}

Result<ImageName> parse_image_name(std::string_view text) {
  const std::size_t end = text.find_first_of(":@");
  if (end == std::string_view::npos || end + 1 == text.size()) {
    return bad_argument("no reference provided; write the image as NAME:TAG");
  }
  return ImageName{std::string(text.substr(0, end)), std::string(text.substr(end + 1))};
}

std::string_view kind_name(Kind kind) {
  if (kind == Kind::image || kind == Kind::index) return "image";
  if (kind == Kind::build_cache) return "cache";
  return kind == Kind::helm_chart ? "chart" : "artifact";
}

}  // namespace hansa::api::search
