#include "registry/consistent_reader.h"

#include "base/mutant.h"

namespace hansa::registry {

io::Task<Result<catalog::Snapshot>> ConsistentReader::fresh_snapshot() {
  HANSA_CO_CHECK(co_await catalog_.barrier());
  co_return catalog_.snapshot();
}

io::Task<Result<ReadView>> ConsistentReader::fresh_or_stale() {
  auto fresh = co_await fresh_snapshot();
  if (fresh) co_return ReadView{.snapshot = *std::move(fresh), .outage = std::nullopt};
  if (!is_outage(fresh.error())) co_return std::move(fresh).error();
  co_return stale_view(std::move(fresh).error());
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
  auto snapshot = co_await fresh_snapshot();
  if (!snapshot) co_return std::move(snapshot).error();
  co_return not_found_error(*snapshot, repository, std::move(object_error));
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
