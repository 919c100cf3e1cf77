// MirroredRegistry decorates a registry. It passes the reads of mirrored repositories to the classes in this directory,
// refuses pushes into caches, and passes everything else to the registry.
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

  oci::RepositoryName local_name(const auth::Access& who, const oci::RepositoryName& requested) const override;
  bool has_mirror_id(std::string_view id) const override { return id == context_.id; }

  // ---- Reads, which may ask an upstream ----
  io::Task<Result<registry::ManifestHead>> head_manifest(auth::Access who, oci::RepositoryName repository,
                                                         oci::Reference reference) override;
  io::Task<Result<registry::ManifestContent>> get_manifest(auth::Access who, oci::RepositoryName repository,
                                                           oci::Reference reference) override;
  io::Task<Result<registry::BlobHead>> head_blob(auth::Access who, oci::RepositoryName repository,
                                                 oci::Digest digest) override;
  io::Task<Result<registry::BlobContent>> get_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                                   registry::BlobPull pull) override;
  io::Task<Result<registry::NameList>> list_tags(auth::Access who, oci::RepositoryName repository,
                                                 registry::Page page) override;
  io::Task<Result<registry::ReferrerList>> list_referrers(auth::Access who, oci::RepositoryName repository,
                                                          oci::Digest subject, std::vector<std::string> types,
                                                          registry::Page page) override;

  // ---- The requests with which a push can begin. A cache refuses them before any byte is uploaded. ----
  io::Task<Result<void>> admit_push(const auth::Access& who, const oci::RepositoryName& name) override;
  io::Task<Result<registry::ManifestPushed>> put_manifest(auth::Access who, oci::RepositoryName repository,
                                                          registry::ManifestPush push) override;
  io::Task<Result<bool>> mount_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                    std::optional<oci::RepositoryName> from) override;
  io::Task<Result<registry::UploadStatus>> begin_upload(auth::Access who, oci::RepositoryName repository,
                                                        oci::Algorithm algorithm) override;
  io::Task<Result<void>> push_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                   io::ByteSource& body) override;

  io::Task<Result<void>> delete_manifest(auth::Access who, oci::RepositoryName repository,
                                         oci::Reference reference) override;

  // ---- Operations that never involve an upstream ----

  io::Task<Result<void>> delete_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest) override {
    return inner_.delete_blob(std::move(who), std::move(repository), digest);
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
  io::Task<Result<void>> adopt_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                    std::string file) override {
    return inner_.adopt_blob(std::move(who), std::move(repository), digest, std::move(file));
  }
  io::Task<Result<registry::NameList>> list_repositories(auth::Access who, registry::Page page) override {
    return inner_.list_repositories(std::move(who), std::move(page));
  }

 private:
  // One read of a local repository. Without a route, only stored content answers.
  struct Read {
    auth::Access who;
    oci::RepositoryName local;
    std::optional<Route> route;
  };
  template <class T>
  using Reader = std::function<io::Task<Result<T>>(Read)>;

  io::Task<Result<Read>> prepare_read(auth::Access who, oci::RepositoryName local);
  template <class T>
  io::Task<Result<T>> read_local(auth::Access who, oci::RepositoryName local, const Reader<T>& reader);
  // Chooses among the local_names() of the request. Any of them can answer a read `by_digest` correctly.
  template <class T>
  io::Task<Result<T>> read(auth::Access who, oci::RepositoryName requested, bool by_digest, Reader<T> reader);

  Context& context_;
  registry::Registry& inner_;
  ManifestPulls& manifests_;
  BlobPulls& blobs_;
  Lists& lists_;
};

}  // namespace hansa::mirror
