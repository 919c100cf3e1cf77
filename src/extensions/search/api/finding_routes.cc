#include "extensions/search/api/finding_routes.h"

#include <algorithm>
#include <array>
#include <functional>
#include <string>
#include <utility>

#include "extensions/search/api/operations.h"
#include "host/api/admin/serve.h"
#include "net/cloud/timestamp.h"

namespace hansa::api::search {
namespace {

using hansa::search::FindingFilter;
using hansa::search::Grouping;

constexpr std::array<std::string_view, 3> grouping_names = {"namespace", "repository", "image"};  // By Grouping.

Result<FindingFilter> finding_filter_of(const requests::FindingSelection& sent) {
  const auto severity = scan::parse_severity(sent.severity);
  if (!sent.severity.empty() && !severity) {
    return invalid_field("severity", "must be CRITICAL, HIGH, MEDIUM, LOW or UNKNOWN");
  }
  return FindingFilter{.name_space = sent.name_space,
                       .repository = sent.repository,
                       .text = sent.text,
                       .severity = severity,
                       .id = sent.id};
}

Grouping grouping_of(const requests::FindingOverview& sent) {
  const auto found = std::ranges::find(grouping_names, sent.by);
  if (found != grouping_names.end()) return static_cast<Grouping>(found - grouping_names.begin());
  if (!sent.repository.empty()) return Grouping::image;
  return sent.name_space.empty() ? Grouping::name_space : Grouping::repository;
}

// `counts` is indexed by scan::Severity.
answers::SeverityCounts by_severity_name(const auto& counts) {
  const auto of = [&counts](scan::Severity severity) { return counts[std::to_underlying(severity)]; };
  return {.critical = of(scan::Severity::critical),
          .high = of(scan::Severity::high),
          .medium = of(scan::Severity::medium),
          .low = of(scan::Severity::low),
          .unknown = of(scan::Severity::unknown)};
}

answers::SeverityTotals totals_of(const hansa::search::Tally& tally) {
  return {by_severity_name(tally.by_worst), tally.clean, tally.unjudged};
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

Result<void> check_may_list_findings(const AdminCall& call) {
  if (call.access.may_list_catalog()) return {};
  return make_error(ErrorCode::denied, "this credential may not list the repositories");
}

class FindingHandlers {
 public:
  FindingHandlers(hansa::search::Search& search, std::shared_ptr<Endpoint> endpoint)
      : search_(search), endpoint_(std::move(endpoint)) {}

  Reply<http::Response> overview(AdminCall& call, requests::FindingOverview sent) const {
    hansa::search::OverviewQuery query{.by = grouping_of(sent), .offset = sent.offset, .limit = sent.limit};
    HANSA_CO_TRY(query.filter, finding_filter_of(sent));
    HANSA_CO_TRY(const auto session, co_await search_.open(call.access));
    const bool behind = is_behind(*session);
    HANSA_CO_TRY(const auto turn, co_await endpoint_->take_turn(call));
    HANSA_CO_TRY(const auto found, co_await session->overview(query));
    std::function<std::string()> write = [&] { return encode_fields(overview_answer(query, found, behind)); };
    co_return co_await endpoint_->respond(call, std::move(write));
  }

  Reply<http::Response> export_page(AdminCall& call, requests::FindingExport sent) const {
    hansa::search::ExportQuery query{.after = sent.last, .limit = sent.limit};
    HANSA_CO_TRY(query.filter, finding_filter_of(sent));
    HANSA_CO_TRY(const auto session, co_await search_.open(call.access));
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
  bool is_behind(const hansa::search::Session& session) const {
    return !session.is_current() || search_.status().state != hansa::search::Status::State::ready;
  }

  hansa::search::Search& search_;
  const std::shared_ptr<Endpoint> endpoint_;
};

}  // namespace

std::vector<Route> finding_routes(hansa::search::Search& search, const std::shared_ptr<Endpoint>& endpoint) {
  const auto handlers = std::make_shared<const FindingHandlers>(search, endpoint);
  const auto route = [&handlers](const auto& operation, auto method) {
    return serve(operation, std::bind_front(method, handlers), check_may_list_findings);
  };
  return {route(operations::vulnerability_overview, &FindingHandlers::overview),
          route(operations::export_vulnerabilities, &FindingHandlers::export_page)};
}

}  // namespace hansa::api::search
