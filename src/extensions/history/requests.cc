#include "extensions/history/requests.h"

#include <absl/time/time.h>

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "base/strings.h"

namespace hansa::history {
namespace {

constexpr std::int64_t latest_request_ms = 9'999'999'999'999;

Error bad_field(const std::string& field, const std::string& problem) {
  return make_error(ErrorCode::invalid, Subject::request, field + ": " + problem).with_details({{"field", field}});
}

// A misspelt "dryRun" or "tag" would make a request do more than its sender meant, and so would an empty value.
Result<void> check_fields(const Json& fields, std::initializer_list<std::string_view> texts,
                          std::initializer_list<std::string_view> flags = {}) {
  if (!fields.is_object()) return make_error(ErrorCode::invalid, Subject::request, "the body must be a JSON object");
  for (const auto& [name, value] : fields.items()) {
    if (std::ranges::count(flags, name) != 0) {
      if (!value.is_boolean()) return bad_field(name, "must be true or false");
    } else if (std::ranges::count(texts, name) == 0) {
      return bad_field(name, "is not a field of this request");
    } else if (json_text(fields, name).empty()) {
      return bad_field(name, "must be text that is not empty");
    }
  }
  return {};
}

template <class Name>
Result<std::optional<Name>> name_field(const Json& fields, const char* field) {
  if (!fields.contains(field)) return std::optional<Name>();
  auto name = Name::parse(json_text(fields, field));
  if (!name) return bad_field(field, name.error().message);
  return std::optional(*std::move(name));
}

template <class Name>
Result<std::string> name_text(const Json& fields, const char* field) {
  HANSA_TRY(const auto name, name_field<Name>(fields, field));
  return name ? std::string(name->text()) : std::string();
}

Result<oci::RepositoryName> required_repository(const Json& fields) {
  HANSA_TRY(auto name, name_field<oci::RepositoryName>(fields, "repository"));
  if (!name) return bad_field("repository", "is required");
  return *std::move(name);
}

Result<std::optional<std::int64_t>> time_field(const Json& fields, const char* field) {
  if (!fields.contains(field)) return std::optional<std::int64_t>();
  absl::Time time;
  if (!absl::ParseTime(absl::RFC3339_full, json_text(fields, field), &time, nullptr)) {
    return bad_field(field, "must be a time such as 2026-01-31T14:30:00Z");
  }
  return std::optional(std::clamp<std::int64_t>(absl::ToUnixMillis(time), 0, latest_request_ms));
}

Result<std::size_t> page_size(const Json& fields) {
  if (!fields.contains("n")) return default_page_size;
  const std::size_t count = strings::parse_number<std::size_t>(json_text(fields, "n")).value_or(0);
  if (count == 0) return bad_field("n", "must be a positive number");
  return std::min(count, max_page_size);
}

}  // namespace

Result<ActivityQuery> parse_activity_query(const Json& fields) {
  HANSA_RETURN_IF_ERROR(check_fields(
      fields, {"repository", "namespace", "user", "action", "tag", "digest", "since", "until", "n", "last"}));
  ActivityQuery query;
  catalog::ActivityFilter& filter = query.filter;
  HANSA_TRY(filter.repository, name_text<oci::RepositoryName>(fields, "repository"));
  HANSA_TRY(filter.name_space, name_text<oci::RepositoryName>(fields, "namespace"));
  HANSA_TRY(filter.tag, name_text<oci::Tag>(fields, "tag"));
  HANSA_TRY(filter.digest, name_text<oci::Digest>(fields, "digest"));
  filter.user = json_text(fields, "user");
  filter.action = json_text(fields, "action");
  HANSA_TRY(const auto since, time_field(fields, "since"));
  HANSA_TRY(const auto until, time_field(fields, "until"));
  filter.first_key = catalog::activity_key_at(since.value_or(0));
  filter.before_key = catalog::activity_key_at(until.value_or(latest_request_ms) + 1);
  if (fields.contains("last")) {
    filter.before_key = std::min(filter.before_key, std::string(catalog::activity_prefix) + json_text(fields, "last"));
  }
  HANSA_TRY(query.limit, page_size(fields));
  return query;
}

Result<UntaggedQuery> parse_untagged_query(const Json& fields) {
  HANSA_RETURN_IF_ERROR(check_fields(fields, {"repository", "n", "last"}));
  UntaggedQuery query;
  HANSA_TRY(query.repository, required_repository(fields));
  HANSA_TRY(query.limit, page_size(fields));
  if (!fields.contains("last")) return query;
  query.before = strings::parse_number<std::int64_t>(json_text(fields, "last")).value_or(0);
  if (query.before <= 0) return bad_field("last", "must be the value of \"next\" in the previous answer");
  return query;
}

Result<RestoreRequest> parse_restore_request(const Json& fields) {
  HANSA_RETURN_IF_ERROR(
      check_fields(fields, {"repository", "namespace", "tag", "digest", "to", "last"}, {"removeNewer", "dryRun"}));
  RestoreRequest request{.remove_newer = json_flag(fields, "removeNewer"),
                         .dry_run = json_flag(fields, "dryRun"),
                         .after = json_text(fields, "last")};
  if (const std::size_t space = request.after.find(' '); space != std::string::npos) {
    request.previewed_bytes = strings::parse_number<std::uint64_t>(request.after.substr(0, space)).value_or(0);
    request.after.erase(0, space + 1);
  }
  HANSA_TRY(request.repository, name_field<oci::RepositoryName>(fields, "repository"));
  HANSA_TRY(request.name_space, name_text<oci::RepositoryName>(fields, "namespace"));
  HANSA_TRY(request.tag, name_field<oci::Tag>(fields, "tag"));
  HANSA_TRY(request.digest, name_field<oci::Digest>(fields, "digest"));
  HANSA_TRY(request.to_ms, time_field(fields, "to"));
  if (request.repository.has_value() == !request.name_space.empty()) {
    return bad_field("repository", "name either a repository or a namespace");
  }
  const bool one_image = request.tag || request.digest;
  if (one_image && !request.repository) return bad_field("repository", "is required for a tag or a digest");
  if (!one_image && !request.to_ms) return bad_field("to", "is required unless a tag or a digest is named");
  if (request.digest && request.to_ms) return bad_field("to", "cannot be combined with a digest");
  return request;
}

Result<PurgeRequest> parse_purge_request(const Json& fields) {
  HANSA_RETURN_IF_ERROR(check_fields(fields, {"repository", "namespace", "digest"}, {"all", "dryRun"}));
  PurgeRequest request;
  request.dry_run = json_flag(fields, "dryRun");
  HANSA_TRY(const auto name_space, name_field<oci::RepositoryName>(fields, "namespace"));
  if (name_space) {
    if (fields.contains("repository") || fields.contains("digest")) {
      return bad_field("namespace", "cannot be combined with a repository or a digest");
    }
    if (name_space->text().contains('/'))
      return bad_field("namespace", "must be the first component of repository names");
    return PurgeRequest{.repository = *name_space, .is_namespace = true, .dry_run = request.dry_run};
  }
  HANSA_TRY(request.repository, required_repository(fields));
  HANSA_TRY(request.digest, name_field<oci::Digest>(fields, "digest"));
  if (request.digest.has_value() == json_flag(fields, "all")) {
    return bad_field("digest", "name either a digest, or \"all\" for everything that the repository's history keeps");
  }
  return request;
}

std::string format_instant(std::int64_t unix_ms) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(unix_ms), absl::UTCTimeZone());
}

}  // namespace hansa::history
