#include "extensions/history/requests.h"

#include <absl/time/time.h>

#include <algorithm>
#include <utility>

#include "base/strings.h"

namespace hansa::history {
namespace {

constexpr std::int64_t latest_request_ms = 9'999'999'999'999;

// Returns a valid name, or empty text if the field is absent.
template <class Name>
std::string name_text(RequestFields& fields, const char* field) {
  const auto name = fields.optional<Name>(field);
  return name ? name->text() : std::string();
}

std::optional<std::int64_t> time_field(RequestFields& fields, const char* field) {
  const auto text = fields.optional<std::string>(field);
  if (!text) return std::nullopt;
  absl::Time time;
  if (!absl::ParseTime(absl::RFC3339_full, *text, &time, nullptr)) {
    fields.refuse(field, "must be a time such as 2026-01-31T14:30:00Z");
  }
  return std::clamp<std::int64_t>(absl::ToUnixMillis(time), 0, latest_request_ms);
}

}  // namespace

Result<ActivityQuery> parse_activity_query(RequestFields& fields) {
  ActivityQuery query;
  catalog::ActivityFilter& filter = query.filter;
  filter.repository = name_text<oci::RepositoryName>(fields, "repository");
  filter.name_space = name_text<oci::RepositoryName>(fields, "namespace");
  filter.tag = name_text<oci::Tag>(fields, "tag");
  filter.digest = name_text<oci::ShortDigest>(fields, "digest");
  filter.user = fields.word("user");
  filter.action = fields.word("action");
  filter.first_key = catalog::activity_key_at(time_field(fields, "since").value_or(0));
  filter.before_key = catalog::activity_key_at(time_field(fields, "until").value_or(latest_request_ms) + 1);
  if (const std::string last = fields.word("last"); !last.empty()) {
    filter.before_key = std::min(filter.before_key, std::string(catalog::activity_prefix) + last);
  }
  query.limit = fields.page_size(default_page_size, max_page_size);
  HANSA_RETURN_IF_ERROR(fields.finish());
  return query;
}

Result<UntaggedQuery> parse_untagged_query(RequestFields& fields) {
  UntaggedQuery query{.repository = fields.required<oci::RepositoryName>("repository"),
                      .before = fields.optional<std::int64_t>("last").value_or(0),
                      .limit = fields.page_size(default_page_size, max_page_size)};
  if (fields.has("last") && query.before <= 0) fields.refuse("last", "must be the \"next\" of the previous answer");
  HANSA_RETURN_IF_ERROR(fields.finish());
  return query;
}

Result<Parsed<RestoreRequest>> parse_restore_request(RequestFields& fields) {
  RestoreRequest request{.repository = fields.optional<oci::RepositoryName>("repository"),
                         .name_space = name_text<oci::RepositoryName>(fields, "namespace"),
                         .tag = fields.optional<oci::Tag>("tag"),
                         .to_ms = time_field(fields, "to"),
                         .remove_newer = fields.flag("removeNewer"),
                         .allow_incomplete = fields.flag("allowIncomplete"),
                         .dry_run = fields.flag("dryRun"),
                         .after = fields.word("last")};
  const auto digest = fields.optional<oci::ShortDigest>("digest");
  // The cursor of a dry run is "BYTES POSITION".
  if (const std::size_t space = request.after.find(' '); space != std::string::npos) {
    request.previewed_bytes = strings::parse_number<std::uint64_t>(request.after.substr(0, space)).value_or(0);
    request.after.erase(0, space + 1);
  }
  if (fields.has("repository") == fields.has("namespace")) {
    fields.refuse("repository", "name either a repository or a namespace");
  }
  const bool one_image = request.tag || digest;
  if (one_image && !request.repository) fields.refuse("repository", "is required for a tag or a digest");
  if (!one_image && !request.to_ms) fields.refuse("to", "is required unless a tag or a digest is named");
  if (digest && request.to_ms) fields.refuse("to", "cannot be combined with a digest");
  HANSA_RETURN_IF_ERROR(fields.finish());
  return Parsed{std::move(request), digest};
}

Result<Parsed<PurgeRequest>> parse_purge_request(RequestFields& fields) {
  const auto repository = fields.optional<oci::RepositoryName>("repository");
  const auto name_space = fields.optional<oci::RepositoryName>("namespace");
  const auto digest = fields.optional<oci::ShortDigest>("digest");
  const bool all = fields.flag("all");
  const bool dry_run = fields.flag("dryRun");
  if (name_space) {
    if (repository || digest) fields.refuse("namespace", "cannot be combined with a repository or a digest");
    if (name_space->text().contains('/')) fields.refuse("namespace", "must be the first component of repository names");
  } else {
    fields.require("repository");
    if (digest.has_value() == all) {
      fields.refuse("digest", "name either a digest, or \"all\" for everything that the repository's history keeps");
    }
  }
  HANSA_RETURN_IF_ERROR(fields.finish());
  PurgeRequest request{
      .repository = name_space ? *name_space : *repository, .is_namespace = name_space.has_value(), .dry_run = dry_run};
  return Parsed{std::move(request), digest};
}

std::string format_instant(std::int64_t unix_ms) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(unix_ms), absl::UTCTimeZone());
}

}  // namespace hansa::history
