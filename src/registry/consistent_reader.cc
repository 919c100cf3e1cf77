#include "registry/consistent_reader.h"

#include "base/mutant.h"

namespace hansa::registry {

Result<ReadView> ConsistentReader::view_after(const Result<meta::BarrierResult>& begun, ReadMode freshness) {
  auto fresh = begun ? catalog_.snapshot() : Result<catalog::Snapshot>(begun.error());
  if (fresh)
    return ReadView{.snapshot = *std::move(fresh), .outage = std::nullopt, .leased = catalog::is_leased(*begun)};
  if (freshness == ReadMode::barrier || !is_outage(fresh.error())) return std::move(fresh).error();
  return stale_view(std::move(fresh).error());
}

io::Task<Result<void>> ConsistentReader::once_stable(io::Task<Result<void>> check) {
  auto verdict = co_await std::move(check);
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_.await_stable());
  co_return verdict;
}

bool ConsistentReader::is_outage(const Error& error) const {
  return max_staleness_.has_value() && (error.code == ErrorCode::unavailable || error.code == ErrorCode::timeout);
}

Result<ReadView> ConsistentReader::stale_view(Error outage) {
  if (!catalog_.passed_within(*max_staleness_) && !mutant(Mutant::unbounded_staleness)) return outage;
  HANSA_TRY(auto snapshot, catalog_.snapshot());
  ++stale_reads_;
  return ReadView{.snapshot = std::move(snapshot), .outage = std::move(outage)};
}

io::Task<Error> ConsistentReader::fresh_not_found_error(oci::RepositoryName repository, Error object_error) {
  auto query = [&](ReadView& view) -> Result<void> { return not_found_error(view, repository, object_error); };
  auto refused = co_await read(repository.text(), ReadMode::barrier, query);
  co_return std::move(refused).error();
}

Error not_found_error(catalog::Snapshot& snapshot, const oci::RepositoryName& repository, Error object_error) {
  auto state = snapshot.repository_state(repository);
  if (!state) return std::move(state).error();
  if (*state && (*state)->populated()) return object_error;
  return no_repository(repository);
}

Error not_found_error(ReadView& view, const oci::RepositoryName& repository, Error object_error) {
  if (!view.outage) return not_found_error(view.snapshot, repository, std::move(object_error));
  return make_error(ErrorCode::unavailable, object_error.subject,
                    "not found in this node's possibly stale view, and the metadata store cannot be reached: " +
                        view.outage->message);
}

Error no_repository(const oci::RepositoryName& repository) {
  return make_error(ErrorCode::not_found, Subject::repository, "there is no repository " + repository.text());
}

Error no_manifest(const oci::RepositoryName& repository, const oci::Reference& reference) {
  return make_error(ErrorCode::not_found, Subject::manifest,
                    "the repository " + repository.text() + " has no manifest " + oci::to_string(reference));
}

Result<catalog::ManifestState> require_manifest(ReadView& view, const oci::RepositoryName& repository,
                                                const oci::Reference& reference) {
  HANSA_TRY(auto state, resolve_manifest(view.snapshot, repository, reference));
  if (!state) return not_found_error(view, repository, no_manifest(repository, reference));
  return *std::move(state);
}

Result<std::optional<catalog::ManifestState>> resolve_manifest(catalog::Snapshot& snapshot,
                                                               const oci::RepositoryName& repository,
                                                               const oci::Reference& reference) {
  if (const auto* tag = std::get_if<oci::Tag>(&reference)) {
    HANSA_TRY(const auto state, snapshot.tag(repository, *tag));
    return state ? std::optional(state->manifest) : std::nullopt;
  }
  return snapshot.manifest(repository, std::get<oci::Digest>(reference));
}

}  // namespace hansa::registry
