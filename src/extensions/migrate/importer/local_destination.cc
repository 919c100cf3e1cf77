#include <fcntl.h>

#include <utility>

#include "base/io/wait.h"
#include "catalog/plan/plan_adoption.h"
#include "catalog/query/record_reads.h"
#include "catalog/query/repository_kind.h"
#include "extensions/migrate/importer/destination.h"
#include "extensions/namespaces/readers.h"
#include "registry/auth/access.h"

namespace hansa::importer {
namespace {

class LocalDestination final : public Destination {
 public:
  LocalDestination(registry::Registry& registry, catalog::Catalog& catalog, Transfer transfer, CacheRules caches,
                   ReadRules readers)
      : registry_(registry),
        catalog_(catalog),
        transfer_(transfer),
        caches_(std::move(caches)),
        readers_(std::move(readers)),
        access_({}, auth::allow_everything()) {}

  std::size_t max_concurrent_blobs() const override { return 1; }
  std::size_t max_tags_per_put() const override { return registry::max_tags_per_push; }

  io::Task<Result<void>> admit(oci::RepositoryName repository) override {
    if (!caches_.admit) co_return {};
    co_return co_await caches_.admit(std::move(repository));
  }

  io::Task<Result<bool>> put_blob(const oci::RepositoryName& repository, const SourceBlob& blob) override {
    const auto present = co_await registry_.head_blob(access_, repository, blob.digest);
    if (present) co_return false;
    if (blob.mount_from) {
      HANSA_CO_TRY(const bool mounted,
                   co_await registry_.mount_blob(access_, repository, blob.digest, blob.mount_from));
      if (mounted) co_return false;
    }
    HANSA_CO_TRY(const bool linked, co_await link(repository, blob));
    if (linked) co_return true;
    HANSA_CO_TRY(const SourceFile file, co_await blob.open());
    const auto content = file.from(0);
    HANSA_CO_RETURN_IF_ERROR(co_await registry_.push_blob(access_, repository, blob.digest, *content));
    co_return true;
  }

  io::Task<Result<void>> put_manifest(const oci::RepositoryName& repository, SourceManifest manifest) override {
    registry::ManifestPush push{.reference = manifest.digest,
                                .tags = std::move(manifest.tags),
                                .media_type = std::move(manifest.media_type),
                                .body = std::move(manifest.body),
                                .if_match = manifest.replaces,
                                .if_none_match = false,
                                .check_sizes = false};
    push.pushed = manifest.pushed;
    push.imported_from = manifest.imported_from;
    // On a bucket, other nodes may have taken a push since the plan.
    push.if_none_match = !push.imported_from.empty() && !push.tags.empty() && !manifest.overwrite && !manifest.replaces;
    if (caches_.fills_caches) {
      HANSA_CO_TRY(push.into_cache, catalog_.read(catalog::is_cache, repository));
    }
    auth::Access importer({.user = std::string(catalog::adoption_user), .groups = {}}, auth::allow_everything());
    HANSA_CO_RETURN_IF_ERROR(co_await registry_.put_manifest(std::move(importer), repository, std::move(push)));
    co_return {};
  }

  io::Task<Result<oci::Digest>> resolve(const oci::RepositoryName& repository, oci::Reference reference) override {
    HANSA_CO_TRY(const auto head, co_await registry_.head_manifest(access_, repository, std::move(reference)));
    co_return head.digest;
  }

  io::Task<Result<oci::NamespaceAccess>> namespace_of(std::string name_space) override {
    return catalog_.read(catalog::Freshness::current, io::Pool::disk, [name_space](catalog::Snapshot& view) {
      return namespaces::read_namespace_access(view, name_space);
    });
  }

  io::Task<Result<LookupAnswer>> look_up(oci::RepositoryName repository, Lookup lookup) override {
    co_return co_await answer_lookup(catalog_, access_, readers_, repository, lookup);
  }

  io::Task<Result<std::vector<std::string>>> repositories_after(std::string last) override {
    HANSA_CO_TRY(auto page, co_await registry_.list_repositories(access_, {.limit = {}, .after = last}));
    co_return std::move(page.names);
  }

 private:
  // Returns false if the blob is to be copied instead.
  io::Task<Result<bool>> link(const oci::RepositoryName& repository, const SourceBlob& blob) {
    if (transfer_ == Transfer::copy || blob.file.empty()) co_return false;
    Result<void> linked = co_await io::blocking(io::Pool::disk, [&blob]() -> Result<void> {
      HANSA_RETURN_IF_ERROR(open_source_file(blob.file, O_RDWR));
      return {};
    });
    if (linked) linked = co_await registry_.adopt_blob(access_, repository, blob.digest, blob.file);
    if (linked) co_return true;
    Error error = std::move(linked).error();
    if (error.code == ErrorCode::unsupported && transfer_ == Transfer::link_or_copy) co_return false;
    // The file belongs to another user, is on another file system, or the file system has no hard links.
    if (error.code == ErrorCode::denied || error.code == ErrorCode::unsupported) {
      error.code = ErrorCode::denied;
      error.message += "; with --copy the file only needs to be readable";
    }
    co_return error;
  }

  registry::Registry& registry_;
  catalog::Catalog& catalog_;
  const Transfer transfer_;
  const CacheRules caches_;
  const ReadRules readers_;
  const auth::Access access_;
};

}  // namespace

std::unique_ptr<Destination> make_local_destination(registry::Registry& registry, catalog::Catalog& catalog,
                                                    Transfer transfer, CacheRules caches, ReadRules readers) {
  return std::make_unique<LocalDestination>(registry, catalog, transfer, std::move(caches), std::move(readers));
}

}  // namespace hansa::importer
