#include "extensions/search/api/vulnerabilities.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>

#include "extensions/search/api/arguments.h"

namespace hansa::api::search {
namespace {

using hansa::search::Image;
using hansa::search::Manifest;
using hansa::search::Scan;
using hansa::search::Session;

constexpr hansa::search::Detail with_scans{.scans = true};

std::optional<graphql::QueryError> why_incomplete(const Scan& scan, const std::string& image) {
  if (scan.state == Scan::State::scanned) return std::nullopt;
  const std::string subject = scan.partial ? "a platform of " + image : image;
  const std::string advice = scan.partial ? "; ask for another platform by its digest" : "";
  if (scan.state == Scan::State::failed) {
    return graphql::QueryError{"the scan of " + subject + " has failed: " + scan.reason + advice, "SCAN_FAILED"};
  }
  if (scan.state == Scan::State::unscannable) {
    return graphql::QueryError{subject + " cannot be scanned: " + scan.reason + advice, "NOT_SCANNABLE"};
  }
  // zot scans while the client waits. zli waits instead if it finds the words "cve-db is not present" in an error.
  return graphql::QueryError{subject + " is not scanned yet, because it is queued or the cve-db is not present (" +
                                 scan.reason + "); try again soon",
                             "SCAN_PENDING"};
}

ComparedImage compared(const Image& image, const Manifest& manifest, bool with_platform) {
  return {.repository = image.repository,
          .tag = image.tag,
          .digest = manifest.digest,
          .platform = with_platform ? std::optional(manifest.platform) : std::nullopt,
          .scan = manifest.scan};
}

// Chooses the manifest that an ImageInput names.
Result<ComparedImage> choose_manifest(const Image& image, const graphql::Value& input) {
  const std::string& digest = input["Digest"].text;
  const hansa::search::Platform platform{input["Platform"]["Os"].text, input["Platform"]["Arch"].text};
  if (image.manifests.size() == 1 && image.manifests.front().digest == image.digest) {
    return compared(image, image.manifests.front(), !input["Platform"].is_null());
  }
  if (digest.empty() && (platform.os.empty() || platform.arch.empty())) {
    return make_error(ErrorCode::invalid, Subject::request,
                      "input is not specific enough: platform or specific manifest digest needed");
  }
  const auto chosen = std::ranges::find_if(image.manifests, [&](const Manifest& manifest) {
    return digest.empty() || digest == image.digest ? manifest.platform == platform : manifest.digest == digest;
  });
  if (chosen == image.manifests.end()) return make_error(ErrorCode::not_found, "image not found");
  return compared(image, *chosen, true);
}

io::Task<Result<ComparedImage>> find_compared(Session& session, const graphql::Value& input) {
  const std::string& repository = input["Repo"].text;
  const std::string& reference = input["Tag"].text.empty() ? input["Digest"].text : input["Tag"].text;
  if (repository.empty()) co_return make_error(ErrorCode::invalid, Subject::request, "repo name can't be empty string");
  if (reference.empty()) co_return make_error(ErrorCode::invalid, Subject::request, "tag can't be empty string");
  auto image = co_await session.image(repository, reference, with_scans);
  if (!image) co_return lookup_error(std::move(image).error(), unknown_repository, repository + ":" + reference);
  co_return choose_manifest(*image, input);
}

// Finds the base image with the most layers. As in zot, one in the same repository takes precedence.
io::Task<Result<ComparedImage>> find_closest_base(Session& session, const ComparedImage& derived) {
  hansa::search::RelatedQuery query{.relation = hansa::search::Relation::base,
                                    .repository = derived.repository,
                                    .reference = derived.digest,
                                    .detail = with_scans};
  HANSA_CO_TRY(const auto bases, co_await session.related(std::move(query)));
  std::optional<ComparedImage> closest;
  std::pair<bool, std::size_t> best;
  for (const Image& base : bases.items) {
    for (const Manifest& manifest : base.manifests) {
      const std::pair closeness(base.repository == derived.repository, manifest.layers.size());
      if (closeness <= best) continue;
      best = closeness;
      closest = compared(base, manifest, true);
    }
  }
  if (!closest) co_return make_error(ErrorCode::not_found, "the minuend has no base image; name one to compare with");
  co_return *std::move(closest);
}

Result<ComparedImage> in_role(std::string_view role, Result<ComparedImage> image) {
  if (image) return image;
  Error error = std::move(image).error();
  error.message = std::string(role) + " image: " + error.message;
  return error;
}

}  // namespace

io::Task<Result<VulnerabilityAnswer>> list_vulnerabilities(Session& session, const graphql::Field& field) {
  const std::string& text = field.arguments["image"].text;
  HANSA_CO_TRY(const ImageName name, parse_image_name(text));
  HANSA_CO_TRY(auto query, finding_query(field));
  auto image = co_await session.image(name.repository, name.reference, with_scans);
  if (!image) co_return lookup_error(std::move(image).error(), unknown_repository, text);
  if (auto error = why_incomplete(image->scan, text)) co_return VulnerabilityAnswer(*std::move(error));
  query.image = {image->repository, image->digest};
  VulnerabilityList list;
  HANSA_CO_TRY(list.findings, co_await session.vulnerabilities(std::move(query)));
  list.reference = name.reference;
  list.summary = std::move(image->scan);
  list.summary.counts = list.findings.unfiltered;
  co_return VulnerabilityAnswer(std::move(list));
}

io::Task<Result<VulnerabilityAnswer>> compare_vulnerabilities(Session& session, const graphql::Field& field) {
  HANSA_CO_TRY(auto query, finding_query(field));
  VulnerabilityList list;
  HANSA_CO_TRY(list.minuend, in_role("minuend", co_await find_compared(session, field.arguments["minuend"])));
  const graphql::Value& other = field.arguments["subtrahend"];
  auto search = other["Repo"].text.empty() ? find_closest_base(session, list.minuend) : find_compared(session, other);
  HANSA_CO_TRY(list.subtrahend, in_role("subtrahend", co_await std::move(search)));
  for (const ComparedImage* image : {&list.minuend, &list.subtrahend}) {
    auto error = why_incomplete(image->scan, image->repository + "@" + image->digest);
    if (error) co_return VulnerabilityAnswer(*std::move(error));
  }
  query.image = {list.minuend.repository, list.minuend.digest};
  query.except = hansa::search::ManifestName{list.subtrahend.repository, list.subtrahend.digest};
  HANSA_CO_TRY(list.findings, co_await session.vulnerabilities(std::move(query)));
  list.summary = list.minuend.scan;
  list.summary.counts = list.findings.matching;
  co_return VulnerabilityAnswer(std::move(list));
}

}  // namespace hansa::api::search
