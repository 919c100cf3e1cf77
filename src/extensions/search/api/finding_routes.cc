#include "extensions/search/api/finding_routes.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "extensions/search/findings_answers.h"
#include "host/api/admin/route.h"
#include "net/cloud/timestamp.h"

namespace hansa::api::search {
namespace {

using hansa::search::FindingFilter;
using hansa::search::Grouping;
using hansa::search::max_text_bytes;

constexpr std::size_t usual_overview_rows = 50;
constexpr std::array<std::string_view, 3> grouping_names = {"namespace", "repository", "image"};  // By Grouping.

FindingFilter read_finding_filter(RequestFields& query) {
  FindingFilter filter{.name_space = query.word("namespace", max_text_bytes),
                       .repository = query.word("repository", max_text_bytes),
                       .text = query.word("text", max_text_bytes),
                       .severity = scan::parse_severity(query.word("severity")),
                       .id = query.word("id", max_text_bytes)};
  if (query.has("severity") && !filter.severity) {
    query.refuse("severity", "must be CRITICAL, HIGH, MEDIUM, LOW or UNKNOWN");
  }
  return filter;
}

// The default is the level below the one that the filter names.
Grouping read_grouping(RequestFields& query, const FindingFilter& filter) {
  const std::string name = query.word("by");
  const auto found = std::ranges::find(grouping_names, name);
  if (found != grouping_names.end()) return static_cast<Grouping>(found - grouping_names.begin());
  if (!name.empty()) query.refuse("by", "must be namespace, repository or image");
  if (!filter.repository.empty()) return Grouping::image;
  return filter.name_space.empty() ? Grouping::name_space : Grouping::repository;
}

std::map<std::string, std::uint64_t> by_severity_name(const auto& counts) {
  std::map<std::string, std::uint64_t> named;
  for (std::size_t i = 0; i < counts.size(); ++i) named.emplace(to_string(static_cast<scan::Severity>(i)), counts[i]);
  return named;
}

std::map<std::string, std::uint64_t> totals_of(const hansa::search::Tally& tally) {
  auto totals = by_severity_name(tally.by_worst);
  totals["clean"] = tally.clean;
  totals["unjudged"] = tally.unjudged;
  return totals;
}

answers::VulnerableImage image_answer(const hansa::search::ListedImage& image) {
  const auto text = [](io::WallTime time) { return cloud::format_rfc3339(time); };
  return {.repository = image.repository,
          .digest = image.digest,
          .platform = image.platform,
          .tags = image.tags,
          .tag_count = image.tag_count,
          .pushed_at = image.pushed.transform(text),
          .pulled_at = image.pulled.transform(text),
          .affected = image.affected,
          .counts = by_severity_name(image.counts.all),
          .fixable = image.counts.total_fixable(),
          .warning = image.warning};
}

answers::VulnerabilityOverview overview_answer(const hansa::search::OverviewQuery& query,
                                               const hansa::search::Overview& found, bool behind) {
  answers::VulnerabilityOverview answer{
      .totals = totals_of(found.tally),
      .namespaces = found.namespaces,
      .repositories = found.tally.repositories,
      .affected = found.tally.affected,
      .unchecked = found.tally.unchecked,
      .by = std::string(grouping_names[std::to_underlying(query.by)]),
      .rows = found.rows,
      .truncated = query.offset + found.groups.size() + found.images.size() < found.rows,
      .index_behind = behind};
  for (const auto& [name, tally] : found.groups) {
    answer.groups.push_back({name, totals_of(tally), tally.repositories, tally.affected, tally.unchecked});
  }
  for (const auto& image : found.images) answer.images.push_back(image_answer(image));
  return answer;
}

answers::VulnerabilityExport export_answer(hansa::search::ExportPage page) {
  answers::VulnerabilityExport answer;
  for (auto& image : page.images)
    answer.images.emplace_back(image_answer(image)).vulnerabilities = std::move(image.ids);
  if (!page.next.empty()) answer.next = std::move(page.next);
  return answer;
}

class FindingHandlers {
 public:
  FindingHandlers(hansa::search::Search& search, std::shared_ptr<Endpoint> endpoint)
      : search_(search), endpoint_(std::move(endpoint)) {}

  io::Task<Result<http::Response>> overview(AdminCall& call) const {
    hansa::search::OverviewQuery query{.filter = read_finding_filter(call.query)};
    query.by = read_grouping(call.query, query.filter);
    query.offset = call.query.optional<std::uint32_t>("offset").value_or(0);
    query.limit = call.query.page_size(usual_overview_rows, hansa::search::max_overview_rows);
    HANSA_CO_TRY(const auto session, co_await open(call));
    const bool behind = is_behind(*session);
    HANSA_CO_TRY(const auto turn, co_await endpoint_->take_turn(call));
    HANSA_CO_TRY(const auto found, co_await session->overview(query));
    std::function<std::string()> write = [&] { return encode_fields(overview_answer(query, found, behind)); };
    co_return co_await endpoint_->respond(call, std::move(write));
  }

  io::Task<Result<http::Response>> export_page(AdminCall& call) const {
    constexpr std::size_t most = hansa::search::max_export_page_images;
    const hansa::search::ExportQuery query{.filter = read_finding_filter(call.query),
                                           .after = call.query.word("last"),
                                           .limit = call.query.page_size(most, most)};
    HANSA_CO_TRY(const auto session, co_await open(call));
    if (is_behind(*session)) {
      co_return make_error(ErrorCode::unavailable, Subject::request,
                           "the search index of this node is behind, so the export could lack images; try again soon");
    }
    HANSA_CO_TRY(const auto turn, co_await endpoint_->take_turn(call));
    HANSA_CO_TRY(auto page, co_await session->export_page(query));
    std::function<std::string()> write = [&] { return encode_fields(export_answer(std::move(page))); };
    co_return co_await endpoint_->respond(call, std::move(write));
  }

 private:
  io::Task<Result<std::unique_ptr<hansa::search::Session>>> open(AdminCall& call) const {
    if (!call.access.may_list_catalog()) {
      co_return make_error(ErrorCode::denied, "this credential may not list the repositories");
    }
    HANSA_CO_RETURN_IF_ERROR(call.finish());
    co_return co_await search_.open(call.access);
  }

  bool is_behind(const hansa::search::Session& session) const {
    return !session.is_current() || search_.status().state != hansa::search::Status::State::ready;
  }

  hansa::search::Search& search_;
  const std::shared_ptr<Endpoint> endpoint_;
};

}  // namespace

std::vector<Route> finding_routes(hansa::search::Search& search, const std::shared_ptr<Endpoint>& endpoint) {
  const auto handlers = std::make_shared<const FindingHandlers>(search, endpoint);
  const auto route = [&handlers](const char* path, auto method) {
    return response_route(
        {.pattern = path, .need = Need::identity, .modes = catalog::modes::serving, .takes_turn = false},
        std::bind_front(method, handlers));
  };
  return {route(overview_path, &FindingHandlers::overview), route(export_path, &FindingHandlers::export_page)};
}

}  // namespace hansa::api::search
