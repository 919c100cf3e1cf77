#include "registry/upload/upload_service.h"

#include "base/mutant.h"
#include "catalog/plan/plan_namespace.h"
#include "registry/permissions.h"

namespace hansa::registry {
namespace {

using SessionState = UploadSession::State;

UploadStatus session_status(const UploadSession& session) {
  return {.session = session.id(), .received = session.size()};
}

Error already_finished() {
  return make_error(ErrorCode::not_found, Subject::upload, "this upload is already finished");
}

// Returns the revision at which the namespace that has allowed an upload was opened, or 0.
Result<meta::Revision> opened_at(catalog::Catalog& catalog, const oci::RepositoryName& repository, AllowedBy allowed) {
  if (allowed != AllowedBy::name_space) return meta::Revision{0};
  return catalog.read(&catalog::Snapshot::mod_of, catalog::open_marker_key(auth::namespace_of(repository)));
}

// The client decides how long a body takes, and other people may have got a namespace of that name meanwhile.
io::Task<Result<void>> append_in_one_namespace(catalog::Catalog& catalog, UploadSession& session,
                                               UploadSession::AppendOptions options, AllowedBy allowed,
                                               io::ByteSource& body) {
  HANSA_CO_TRY(const meta::Revision before, opened_at(catalog, options.repository, allowed));
  HANSA_CO_RETURN_IF_ERROR(co_await session.append(options, body));
  HANSA_CO_TRY(const meta::Revision after, opened_at(catalog, options.repository, allowed));
  if (before == after) co_return {};
  co_return make_error(ErrorCode::denied, Subject::repository, "the namespace was deleted during the upload");
}

}  // namespace

io::Task<Result<UploadSessions::Handle>> UploadService::open_session(auth::Access who, oci::RepositoryName repository,
                                                                     oci::Algorithm algorithm) {
  HANSA_CO_RETURN_IF_ERROR(require(who, auth::Action::create, repository));
  auto session = co_await deps_.sessions.begin(std::move(repository), std::move(who), algorithm);
  if (!session) deps_.sessions.log_if_over_limit(session.error());
  co_return session;
}

io::Task<Result<UploadStatus>> UploadService::begin(auth::Access who, oci::RepositoryName repository,
                                                    oci::Algorithm algorithm) {
  HANSA_CO_TRY(const auto session, co_await open_session(std::move(who), std::move(repository), algorithm));
  co_return session_status(*session);
}

io::Task<Result<void>> UploadService::push(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                           io::ByteSource& body) {
  const AllowedBy allowed = allowed_by(who, repository);
  HANSA_CO_TRY(const auto session, co_await open_session(std::move(who), repository, digest.algorithm()));
  auto outcome = co_await append_in_one_namespace(deps_.catalog, *session,
                                                  {.repository = repository,
                                                   .range = {},
                                                   .final_digest = digest,
                                                   .resumable = false,
                                                   .declared_size = body.declared_size()},
                                                  allowed, body);
  if (outcome) outcome = co_await session->commit(std::move(repository), digest, allowed);
  if (!outcome) {
    // The client does not know the session id, so it cannot resume.
    auto discarded = co_await session->discard();
    if (!discarded) deps_.log.warn("failed to remove an unsuccessful upload", {{"error", discarded.error().message}});
  }
  co_return outcome;
}

io::Task<Result<UploadStatus>> UploadService::execute(UploadRequest request, io::ByteSource& body) {
  Result<void> outcome = make_error(ErrorCode::internal, Subject::upload, "unknown upload verb");
  switch (request.verb) {
    case UploadVerb::status: co_return co_await status(request);
    case UploadVerb::append: co_return co_await append(request, body);
    case UploadVerb::finish: outcome = co_await finish(request, body); break;
    case UploadVerb::cancel: outcome = co_await cancel(request); break;
  }
  if (!outcome) co_return std::move(outcome).error();
  co_return UploadStatus{.session = std::move(request.session), .received = 0};
}

io::Task<Result<UploadStatus>> UploadService::status(const UploadRequest& request) {
  HANSA_CO_TRY(const auto session, co_await deps_.sessions.acquire(request.repository, request.user, request.session));
  if (session->state() == SessionState::finished) co_return already_finished();
  HANSA_CO_RETURN_IF_ERROR(co_await check_still_owner(*session, request));
  co_await session->replica().check();
  if (session->replica().superseded()) HANSA_CO_RETURN_IF_ERROR(co_await session->abandon());
  session->confirm_offset();
  co_return session_status(*session);
}

io::Task<Result<UploadStatus>> UploadService::append(const UploadRequest& request, io::ByteSource& body) {
  HANSA_CO_TRY(const auto session, co_await deps_.sessions.acquire(request.repository, request.user, request.session));
  if (!session->is_staged()) co_return already_finished();
  HANSA_CO_RETURN_IF_ERROR(co_await check_still_owner(*session, request));
  HANSA_CO_RETURN_IF_ERROR(co_await session->append({.repository = request.repository,
                                                     .range = request.range,
                                                     .final_digest = {},
                                                     .declared_size = request.declared_size},
                                                    body));
  co_return session_status(*session);
}

// Main path: the PUT that ends the upload of a blob.
io::Task<Result<void>> UploadService::finish(const UploadRequest& request, io::ByteSource& body) {
  // 1. Find the session.
  auto acquired = co_await deps_.sessions.acquire(request.repository, request.user, request.session);
  if (!acquired) co_return co_await finish_without_session(request, std::move(acquired).error());
  UploadSession& session = **acquired;
  if (!session.is_staged()) co_return co_await finish_again(session, request);
  HANSA_CO_RETURN_IF_ERROR(co_await check_still_owner(session, request));

  // 2. Hash and stage the rest of the bytes with UploadSession::append(), which also relays them to a second member.
  const UploadSession::AppendOptions last_body{.repository = request.repository,
                                               .range = request.range,
                                               .final_digest = request.digest,
                                               .declared_size = request.declared_size};
  auto appended = co_await append_in_one_namespace(deps_.catalog, session, last_body, request.allowed, body);
  if (!appended) co_return co_await handle_append_failure(session, request, std::move(appended).error());

  // 3. Verify and sync the replicas, and link the blob into the repository. The client then gets its 201.
  auto committed = co_await session.commit(request.repository, *request.digest, request.allowed);
  if (committed || !session.is_staged()) co_return committed;
  co_return co_await handle_store_failure(session, request, std::move(committed).error());
}

io::Task<Result<void>> UploadService::cancel(const UploadRequest& request) {
  HANSA_CO_TRY(const auto session, co_await deps_.sessions.acquire(request.repository, request.user, request.session));
  if (session->state() == SessionState::finished) co_return already_finished();
  co_return co_await session->discard();
}

// ---- Repeated requests, failures, and sessions that another node has taken over ----

// The upload may have finished before a restart.
io::Task<Result<void>> UploadService::finish_without_session(const UploadRequest& request, Error error) {
  if (error.code != ErrorCode::not_found || mutant(Mutant::finished_upload_forgotten) ||
      !deps_.sessions.ids().verify(request.repository, request.user, request.session)) {
    co_return error;
  }
  HANSA_CO_TRY(const bool committed, co_await is_already_committed(request));
  if (committed) co_return {};
  co_return error;
}

// The client repeats its PUT, because the commit failed or the response was lost (H12).
io::Task<Result<void>> UploadService::finish_again(UploadSession& session, const UploadRequest& request) {
  if (session.digest() != *request.digest) {
    co_return make_error(ErrorCode::not_found, Subject::upload,
                         "this upload already finished with the digest " + session.digest().text());
  }
  if (session.state() != SessionState::finished) {
    co_return co_await session.commit(request.repository, *request.digest, request.allowed);
  }
  HANSA_CO_TRY(const bool committed, co_await is_already_committed(request));
  if (committed) co_return {};
  co_return make_error(ErrorCode::not_found, Subject::upload,
                       "this upload is already finished, and its blob has since been deleted");
}

// The session may be the leftover replica of a finished upload whose PUT the client is repeating (H12).
io::Task<Result<void>> UploadService::handle_append_failure(UploadSession& session, const UploadRequest& request,
                                                            Error error) {
  if (error.code != ErrorCode::range || session.state() != SessionState::offset_unconfirmed) co_return error;
  HANSA_CO_TRY(const bool committed, co_await is_already_committed(request));
  if (committed) co_return co_await session.discard();
  co_return error;
}

io::Task<Result<void>> UploadService::handle_store_failure(UploadSession& session, const UploadRequest& request,
                                                           Error error) {
  const bool digest_mismatch = error.code == ErrorCode::invalid;
  bool committed = false;
  if (deps_.search != nullptr && digest_mismatch && session.size_before_request() > 0) {
    // This node may have been partitioned and have only a prefix of the blob. It asks the peers before the catalog, so
    // that an upload that finishes between the two checks is found in the catalog.
    HANSA_CO_RETURN_IF_ERROR(co_await check_still_owner(session, request));
    HANSA_CO_TRY(committed, co_await is_already_committed(request));
  }
  if (digest_mismatch && !committed && session.state() == SessionState::offset_unconfirmed) {
    co_return session.offset_unconfirmed_error();
  }
  // The bytes are useless after a digest mismatch or a failed fsync.
  if (digest_mismatch || error.code == ErrorCode::io || !session.staged_file_usable()) {
    auto discarded = co_await session.discard();
    if (!discarded) deps_.log.warn("failed to remove a rejected upload", {{"error", discarded.error().message}});
  }
  if (committed) co_return {};
  co_return co_await session.end_if_refused(std::move(error));
}

// A working relay would report a takeover. Without one, this node may have been partitioned and must ask its peers.
io::Task<Result<void>> UploadService::check_still_owner(UploadSession& session, const UploadRequest& request) {
  if (deps_.search == nullptr || !session.is_staged() || session.size() == 0) co_return {};
  if (session.replica().peer_has_data()) co_return {};
  auto opened_by = deps_.sessions.ids().opened_by(request.repository, request.user, request.session);
  if (!opened_by || deps_.writer->relay_candidates().empty()) co_return {};
  const auto highest = co_await deps_.search->highest_term({.repository = request.repository,
                                                            .user = request.user,
                                                            .id = request.session,
                                                            .opened_by = io::NodeId(*std::move(opened_by))});
  if (highest <= session.term()) co_return {};
  co_return co_await session.abandon();
}

io::Task<Result<bool>> UploadService::is_already_committed(const UploadRequest& request) {
  if (!request.digest) co_return false;
  // A renewal that changes nothing does not reach the metadata store. Without a barrier, the view could therefore still
  // show a blob that has been deleted (P8).
  HANSA_CO_RETURN_IF_ERROR(co_await deps_.catalog.barrier());
  catalog::Planner plan = [repository = request.repository,
                           digest = *request.digest](const catalog::Planning& planning) {
    return plan_renew_blob(planning, repository, digest);
  };
  auto renewed = co_await deps_.catalog.submit(std::move(plan));
  if (!renewed && renewed.error().code != ErrorCode::not_found) co_return std::move(renewed).error();
  if (!renewed) co_return false;
  // A 201 promises that the data exists (P1), and this upload may have been meant to restore lost data.
  HANSA_CO_TRY(const bool available, co_await deps_.plane.is_available(request.repository, *request.digest));
  if (available) co_return true;
  co_return make_error(ErrorCode::unavailable, Subject::blob,
                       "this upload has ended, and the data of " + request.digest->text() +
                           " is currently unavailable; start a new upload");
}

}  // namespace hansa::registry
