#include "extensions/migrate/importer/registry_writer.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "catalog/jobs/parallel.h"

namespace hansa::importer {
namespace {

io::Task<Result<SourceFile>> open_counted(SourceTree& tree, std::string path, std::shared_ptr<BlobProgress> progress) {
  HANSA_CO_TRY(const SourceFile file, co_await tree.open(std::move(path)));
  co_return with_progress(file, progress);
}

}  // namespace

void RegistryWriter::begin(const OciLayout& layout, std::size_t number, std::size_t count) {
  step_ = fmt::format("repository {} of {}, {}", number, count, layout.repository.text());
  ports_.progress.begin(step_);
}

io::Task<Result<void>> RegistryWriter::import_blobs(OciLayout layout, std::vector<oci::Descriptor> blobs,
                                                    std::size_t& added) {
  std::ranges::sort(blobs, {}, &oci::Descriptor::digest);
  blobs.erase(std::ranges::unique(blobs, {}, &oci::Descriptor::digest).begin(), blobs.end());
  std::uint64_t bytes = 0;
  for (const oci::Descriptor& blob : blobs) bytes += blob.size;
  ports_.progress.begin(step_, bytes);
  jobs::Step step = [&](std::size_t i) { return import_blob(layout, blobs[i], added); };
  co_return co_await jobs::run_parallel(blobs.size(), ports_.destination.max_concurrent_blobs(), std::move(step));
}

io::Task<Result<void>> RegistryWriter::import_blob(const OciLayout& layout, const oci::Descriptor& blob,
                                                   std::size_t& added) {
  const std::string path = blob_path(layout, blob.digest);
  const auto progress = std::make_shared<BlobProgress>(ports_.progress);
  SourceBlob source{blob.digest, ports_.source.file_on_disk(path),
                    [&] { return open_counted(ports_.source, path, progress); }};
  if (delivered_.contains(blob.digest)) source.mount_from = delivered_.at(blob.digest);
  auto is_new = co_await ports_.destination.put_blob(layout.repository, source);
  if (!is_new) co_return std::move(is_new).error().with_context("the blob " + ports_.source.location(path));
  progress->reach(blob.size);
  if (!*is_new) co_return {};
  ++added;
  delivered_.insert_or_assign(blob.digest, layout.repository);
  co_return {};
}

io::Task<Result<void>> RegistryWriter::confirm_manifest(oci::RepositoryName repository, oci::Digest digest) {
  HANSA_CO_RETURN_IF_ERROR(co_await ports_.destination.resolve(repository, digest));
  co_return {};
}

io::Task<Result<std::optional<oci::Digest>>> RegistryWriter::fixed_target(oci::RepositoryName repository,
                                                                          oci::Tag tag) {
  if (overwrite_) co_return std::optional<oci::Digest>();
  const auto there = co_await ports_.destination.resolve(repository, std::move(tag));
  if (there) co_return std::optional(*there);
  if (there.error().code != ErrorCode::not_found) co_return there.error();
  co_return std::optional<oci::Digest>();
}

io::Task<Result<void>> RegistryWriter::put_manifest(oci::RepositoryName repository, SourceManifest manifest) {
  manifest.overwrite = overwrite_;
  co_return co_await ports_.destination.put_manifest(repository, std::move(manifest));
}

}  // namespace hansa::importer
