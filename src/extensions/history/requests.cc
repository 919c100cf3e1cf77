#include "extensions/history/requests.h"

#include <absl/time/time.h>

#include <algorithm>

#include "base/strings.h"

namespace hansa::history {

Result<RestoreRequest> checked(const requests::HistoryRestore& sent) {
  RestoreRequest request = as_base<RestoreRequest>(sent);
  if (sent.whole_namespace) request.name_space = sent.whole_namespace->text();
  HANSA_TRY(request.to_ms, parse_instant("to", sent.to));
  // The cursor of a dry run is "BYTES POSITION".
  if (const std::size_t space = request.after.find(' '); space != std::string::npos) {
    request.previewed_bytes = strings::parse_number<std::uint64_t>(request.after.substr(0, space)).value_or(0);
    request.after.erase(0, space + 1);
  }
  if (sent.repository.has_value() == sent.whole_namespace.has_value()) {
    return invalid_field("repository", "name either a repository or a namespace");
  }
  const bool one_image = sent.tag || sent.short_digest;
  if (one_image && !sent.repository) return invalid_field("repository", "is required for a tag or a digest");
  if (!one_image && !sent.to) return invalid_field("to", "is required unless a tag or a digest is named");
  if (sent.short_digest && sent.to) return invalid_field("to", "cannot be combined with a digest");
  return request;
}

Result<PurgeRequest> checked(const requests::HistoryPurge& sent) {
  if (sent.whole_namespace) {
    if (sent.repository || sent.short_digest) {
      return invalid_field("namespace", "cannot be combined with a repository or a digest");
    }
    if (sent.whole_namespace->text().contains('/')) {
      return invalid_field("namespace", "must be the first component of repository names");
    }
    return PurgeRequest{.repository = *sent.whole_namespace, .is_namespace = true, .dry_run = sent.dry_run};
  }
  if (!sent.repository) return invalid_field("repository", "is required");
  if (sent.short_digest.has_value() == sent.all) {
    return invalid_field("digest",
                         "name either a digest, or \"all\" for everything that the repository's history keeps");
  }
  return PurgeRequest{.repository = *sent.repository, .dry_run = sent.dry_run};
}

Result<std::optional<std::int64_t>> parse_instant(const char* field, const std::optional<std::string>& text) {
  if (!text) return std::nullopt;
  absl::Time time;
  if (!absl::ParseTime(absl::RFC3339_full, *text, &time, nullptr)) {
    return invalid_field(field, "must be a time such as 2026-01-31T14:30:00Z");
  }
  return std::optional(std::clamp<std::int64_t>(absl::ToUnixMillis(time), 0, latest_request_ms));
}

std::string format_instant(std::int64_t unix_ms) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ", absl::FromUnixMillis(unix_ms), absl::UTCTimeZone());
}

}  // namespace hansa::history
