// MirroredRegistry decorates a registry. It passes the reads of mirrored repositories to the classes in this directory,
// and everything else to the registry.
//
// Thread safety: as for registry::Registry.
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "catalog/query/mirrored.h"
#include "extensions/mirror/on_demand/blob_pulls.h"
#include "extensions/mirror/on_demand/lists.h"
#include "extensions/mirror/on_demand/manifest_pulls.h"

namespace hansa::mirror {

class MirroredRegistry final : public registry::Registry {
 public:
  MirroredRegistry(Context& context, ManifestPulls& manifests, BlobPulls& blobs, Lists& lists)
      : context_(context), inner_(context.ports.registry), manifests_(manifests), blobs_(blobs), lists_(lists) {}

  oci::RepositoryName local_name(const auth::Access& who, const oci::RepositoryName& requested) const override {
    const auto route = route_of(who, requested);
    return route ? route->local : requested;
  }
  bool has_mirror_id(std::string_view id) const override { return id == context_.id; }

  io::Task<Result<registry::ManifestHead>> head_manifest(auth::Access who, oci::RepositoryName repository,
                                                         oci::Reference reference) override {
    auto route = route_of(who, repository);
    if (!route) return inner_.head_manifest(std::move(who), std::move(repository), std::move(reference));
    return head_of(manifests_.find({std::move(who), *std::move(route), false}, std::move(reference)));
  }
  io::Task<Result<registry::ManifestContent>> get_manifest(auth::Access who, oci::RepositoryName repository,
                                                           oci::Reference reference) override {
    auto route = route_of(who, repository);
    if (!route) return inner_.get_manifest(std::move(who), std::move(repository), std::move(reference));
    return manifests_.find({std::move(who), *std::move(route), true}, std::move(reference));
  }
  io::Task<Result<void>> delete_manifest(auth::Access who, oci::RepositoryName repository,
                                         oci::Reference reference) override {
    if (route_of(who, repository))
      return manifests_.remove(std::move(who), std::move(repository), std::move(reference));
    return inner_.delete_manifest(std::move(who), std::move(repository), std::move(reference));
  }
  io::Task<Result<registry::BlobHead>> head_blob(auth::Access who, oci::RepositoryName repository,
                                                 oci::Digest digest) override {
    auto route = route_of(who, repository);
    if (!route) return inner_.head_blob(std::move(who), std::move(repository), digest);
    return blobs_.head(std::move(who), *std::move(route), digest);
  }
  io::Task<Result<registry::BlobContent>> get_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                                   registry::BlobPull pull) override {
    auto route = route_of(who, repository);
    if (!route) return inner_.get_blob(std::move(who), std::move(repository), digest, std::move(pull));
    if (route->local != repository) pull.may_redirect = false;  // The URL would have the requested name.
    return blobs_.get(std::move(who), *std::move(route), digest, std::move(pull));
  }
  io::Task<Result<registry::NameList>> list_tags(auth::Access who, oci::RepositoryName repository,
                                                 registry::Page page) override {
    auto route = route_of(who, repository);
    if (!route) return inner_.list_tags(std::move(who), std::move(repository), std::move(page));
    return lists_.tags(std::move(who), *std::move(route), std::move(page));
  }
  io::Task<Result<registry::ReferrerList>> list_referrers(auth::Access who, oci::RepositoryName repository,
                                                          oci::Digest subject, std::vector<std::string> types,
                                                          registry::Page page) override {
    auto route = route_of(who, repository);
    if (route) return lists_.referrers(std::move(who), *std::move(route), subject, std::move(types), std::move(page));
    return inner_.list_referrers(std::move(who), std::move(repository), subject, std::move(types), std::move(page));
  }
  io::Task<Result<registry::ManifestPushed>> put_manifest(auth::Access who, oci::RepositoryName repository,
                                                          registry::ManifestPush push) override {
    auto route = route_of(who, repository);
    if (route && route->local == repository) {
      return blobs_.put_manifest(std::move(who), *std::move(route), std::move(push));
    }
    return inner_.put_manifest(std::move(who), std::move(repository), std::move(push));
  }

  // ---- Operations that never involve an upstream ----

  io::Task<Result<void>> delete_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest) override {
    return inner_.delete_blob(std::move(who), std::move(repository), digest);
  }
  io::Task<Result<bool>> mount_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                    std::optional<oci::RepositoryName> from) override {
    return inner_.mount_blob(std::move(who), std::move(repository), digest, std::move(from));
  }
  io::Task<Result<registry::UploadStatus>> begin_upload(auth::Access who, oci::RepositoryName repository,
                                                        oci::Algorithm algorithm) override {
    return inner_.begin_upload(std::move(who), std::move(repository), algorithm);
  }
  io::Task<Result<registry::UploadStatus>> upload_status(auth::Access who, oci::RepositoryName repository,
                                                         std::string session) override {
    return inner_.upload_status(std::move(who), std::move(repository), std::move(session));
  }
  io::Task<Result<registry::UploadStatus>> append_upload(auth::Access who, oci::RepositoryName repository,
                                                         std::string session, std::optional<registry::ChunkRange> range,
                                                         io::ByteSource& body) override {
    return inner_.append_upload(std::move(who), std::move(repository), std::move(session), range, body);
  }
  io::Task<Result<void>> finish_upload(auth::Access who, oci::RepositoryName repository, std::string session,
                                       std::optional<registry::ChunkRange> range, io::ByteSource& body,
                                       oci::Digest digest) override {
    return inner_.finish_upload(std::move(who), std::move(repository), std::move(session), range, body, digest);
  }
  io::Task<Result<void>> cancel_upload(auth::Access who, oci::RepositoryName repository, std::string session) override {
    return inner_.cancel_upload(std::move(who), std::move(repository), std::move(session));
  }
  io::Task<Result<void>> push_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                   io::ByteSource& body) override {
    return inner_.push_blob(std::move(who), std::move(repository), digest, body);
  }
  io::Task<Result<void>> adopt_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                    std::string file) override {
    return inner_.adopt_blob(std::move(who), std::move(repository), digest, std::move(file));
  }
  io::Task<Result<registry::NameList>> list_repositories(auth::Access who, registry::Page page) override {
    return inner_.list_repositories(std::move(who), std::move(page));
  }

 private:
  std::optional<Route> route_of(const auth::Access& who, const oci::RepositoryName& repository) const {
    if (!context_.has_upstreams()) return std::nullopt;
    auto route = find_route(*context_.upstreams(), repository, who.options.mirror, context_.id);
    if (!route || !who.options.mirror.registry.empty()) return route;
    // An upstream without content rules matches every name, but must not learn those of local repositories.
    const auto matches_all = [](const MirroredRepository& target) { return target.upstream->settings.content.empty(); };
    if (std::ranges::none_of(route->targets, matches_all)) return route;
    if (context_.ports.catalog.read(catalog::has_only_pushed_manifests, repository).value_or(false)) {
      std::erase_if(route->targets, matches_all);
    }
    return route->targets.empty() ? std::nullopt : route;
  }
  static io::Task<Result<registry::ManifestHead>> head_of(io::Task<Result<registry::ManifestContent>> find) {
    HANSA_CO_TRY(auto content, co_await std::move(find));
    co_return std::move(content.head);
  }

  Context& context_;
  registry::Registry& inner_;
  ManifestPulls& manifests_;
  BlobPulls& blobs_;
  Lists& lists_;
};

}  // namespace hansa::mirror
