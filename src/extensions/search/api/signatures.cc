#include "extensions/search/api/signatures.h"

#include <string_view>

#include "base/io/wait.h"
#include "catalog/jobs/parallel.h"

#include "base/strings.h"

namespace hansa::api::search {
namespace {

// Returns the value of the field Status.
std::string status_value(trust::Status status) {
  return strings::upper(to_string(status));
}

std::vector<hansa::search::Signature> signatures_in(const trust::Verdict& verdict) {
  std::vector<hansa::search::Signature> signatures;
  for (const trust::SignatureVerdict& one : verdict.signatures) {
    signatures.push_back({.tool = std::string(to_string(one.tool)),
                          .digest = one.digest,
                          .status = status_value(one.status),
                          .reason = one.reason,
                          .key_name = one.key_name,
                          .author = one.author});
  }
  return signatures;
}

}  // namespace

void SignatureVerdicts::collect(hansa::search::Image& image) {
  note(image.repository, image.digest, image.signatures);
  for (hansa::search::Manifest& manifest : image.manifests)
    note(image.repository, manifest.digest, manifest.signatures);
}

void SignatureVerdicts::collect(hansa::search::Repository& repository) {
  if (repository.newest) collect(*repository.newest);
}

void SignatureVerdicts::note(const std::string& repository, const std::string& digest, Signatures& signatures) {
  if (signatures.empty()) return;
  for (hansa::search::Signature& signature : signatures) {
    signature.status = status_value(verifier_ != nullptr ? trust::Status::pending : trust::Status::disabled);
    signature.reason =
        verifier_ != nullptr ? "it could not be verified yet" : "the registry does not verify signatures";
  }
  if (verifier_ != nullptr) lists_[{repository, digest}].push_back(&signatures);
}

io::Task<Result<void>> SignatureVerdicts::fill() {
  if (lists_.empty() || out_of_time_) co_return {};
  auto verified = co_await io::with_deadline(max_signature_wait, verify_all());
  if (!verified && verified.error().code == ErrorCode::cancelled) co_return verified;
  out_of_time_ = !verified;
  co_return {};
}

io::Task<Result<void>> SignatureVerdicts::verify_all() {
  auto next = lists_.begin();
  jobs::Step step = [&](std::size_t /*index*/) -> io::Task<Result<void>> {
    const auto& [image, lists] = *next++;
    // A known verdict needs no wait, so a long page would otherwise keep the event loop.
    co_await io::yield();
    HANSA_CO_TRY(auto repository, oci::RepositoryName::parse(image.first));
    HANSA_CO_TRY(const auto digest, oci::Digest::parse(image.second));
    HANSA_CO_TRY(const trust::Verdict verdict, co_await verifier_->verify(std::move(repository), digest));
    for (Signatures* list : lists) *list = signatures_in(verdict);
    co_return {};
  };
  co_return co_await jobs::run_parallel(lists_.size(), parallel_verifications, std::move(step));
}

graphql::Output signature_output(const hansa::search::Signature& signature) {
  return graphql::object([&](std::string_view field) -> graphql::Output {
    if (field == "Tool") return signature.tool;
    if (field == "IsTrusted") return signature.status == status_value(trust::Status::trusted);
    if (field == "Author") return signature.author;
    if (field == "Digest") return signature.digest;
    if (field == "Status") return signature.status;
    if (field == "Reason") return signature.reason;
    if (field == "KeyName") return signature.key_name;
    return graphql::unresolved(field);
  });
}

}  // namespace hansa::api::search
