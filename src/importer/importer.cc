#include "importer/importer.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "io/byte_source.h"
#include "io/wait.h"
#include "oci/import_tag.h"

namespace hansa::importer {
namespace {

// ErrorCode::denied counts as transient because the operator can fix file permissions.
bool is_transient(ErrorCode code) {
  using enum ErrorCode;
  return code == out_of_space || code == unavailable || code == too_many || code == timeout || code == conflict ||
         code == ambiguous || code == cancelled || code == denied;
}

constexpr std::size_t progress_log_interval = 1000;  // Manifests between two progress log lines.

// Checks that `path` is a regular file that can be opened with `mode`. A file to be linked needs O_RDWR, because the
// registry must own its files. Symbolic links are rejected because their target may change or vanish, and pipes and
// devices because they may never end.
Result<void> require_plain_file(const std::string& path, int mode) {
  std::error_code ignored;
  const auto type = std::filesystem::symlink_status(path, ignored).type();
  using enum std::filesystem::file_type;
  if (type != regular && type != not_found && type != none) {
    return make_error(ErrorCode::invalid, Subject::file,
                      path + ": not a regular file; copy the layout with its links resolved (cp -rL)");
  }
  const int file = ::open(path.c_str(), mode | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
  if (file >= 0) {
    ::close(file);
    return {};
  }
  const int reason = errno;
  const bool rights = reason == EACCES || reason == EPERM || reason == EROFS;
  return make_error(rights ? ErrorCode::denied : ErrorCode::not_found, Subject::file,
                    path + (mode == O_RDWR ? ": cannot be read and written: " : ": cannot be read: ") +
                        std::generic_category().message(reason));
}

Result<std::string> read_whole(const std::string& path, std::size_t limit) {
  HANSA_CHECK(require_plain_file(path, O_RDONLY));
  std::ifstream stream(path, std::ios::binary);
  if (!stream.is_open()) return make_error(ErrorCode::not_found, Subject::file, path + ": cannot be read");
  std::string text(limit + 1, '\0');
  stream.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (stream.bad()) return make_error(ErrorCode::io, Subject::file, path + ": cannot be read");
  text.resize(static_cast<std::size_t>(stream.gcount()));
  if (text.size() > limit) {
    return make_error(ErrorCode::too_large, Subject::file, path + ": larger than " + std::to_string(limit) + " bytes");
  }
  text.shrink_to_fit();
  return text;
}

// Reads a file as the body of an upload.
class FileSource final : public io::ByteSource {
 public:
  explicit FileSource(std::string path) : path_(std::move(path)), stream_(path_, std::ios::binary) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    auto work = [this, out]() -> Result<std::size_t> {
      if (!stream_.is_open()) return make_error(ErrorCode::io, Subject::file, path_ + ": cannot be read");
      stream_.read(reinterpret_cast<char*>(out.data()), static_cast<std::streamsize>(out.size()));
      if (stream_.bad()) return make_error(ErrorCode::io, Subject::file, path_ + ": cannot be read");
      return static_cast<std::size_t>(stream_.gcount());
    };
    co_return co_await io::blocking(io::Pool::disk, std::move(work));
  }

 private:
  const std::string path_;
  std::ifstream stream_;
};

// A path that cannot be examined is not absent, so that the attempt to read it reports the reason.
io::Task<bool> is_absent(std::string path) {
  auto examine = [&path] {
    std::error_code ignored;
    return std::filesystem::symlink_status(path, ignored).type() == std::filesystem::file_type::not_found;
  };
  co_return co_await io::blocking(io::Pool::disk, std::move(examine));
}

// Sorts the entries by push order, because retention ranks manifests from the same GC tick by the order of their
// records. The modification time of a manifest's file is its push time. Ties keep the order of index.json, to which zot
// appends. If manifest files are hard-linked between repositories, their times are meaningless and only that order is
// used.
std::vector<std::pair<oci::Digest, LayoutEntry>> in_order_of_push(const LayoutIndex& index, const std::string& layout) {
  std::vector<std::pair<oci::Digest, LayoutEntry>> out(index.entries.begin(), index.entries.end());
  std::map<oci::Digest, std::filesystem::file_time_type> times;
  bool linked = false;
  for (const auto& [digest, entry] : out) {
    std::error_code error;
    const std::string file = layout_file(layout, digest);
    const auto time = std::filesystem::last_write_time(file, error);
    times[digest] = error ? std::filesystem::file_time_type::min() : time;
    const auto names = std::filesystem::hard_link_count(file, error);
    linked = linked || (!error && names > 1);
  }
  for (auto& [digest, time] : times) {
    if (linked) time = std::filesystem::file_time_type::min();
  }
  std::ranges::sort(out, {}, [&times](const auto& one) { return std::pair(times.at(one.first), one.second.row); });
  return out;
}

std::string with_tags(const std::vector<oci::Tag>& tags) {
  std::string text;
  for (const auto& tag : tags) text += (text.empty() ? " (" : ", ") + tag.text();
  return text.empty() ? text : text + ")";
}

}  // namespace

std::string layout_file(const std::string& layout, const oci::Digest& digest) {
  return layout + "/blobs/" + std::string(to_string(digest.algorithm())) + "/" + digest.hex();
}

io::Task<void> Importer::run(std::vector<OciLayout> layouts) {
  const io::TaskContext& context = co_await io::current_context();
  for (const OciLayout& layout : layouts) {
    progress_ = {};
    const std::size_t problems = report_.problems.size();
    auto imported = co_await import_layout(layout);
    report_.stopped = context.cancelled();
    if (report_.stopped) co_return;
    if (imported) {
      ++report_.repositories;
      if (report_.problems.size() == problems) report_.complete.push_back(layout.path);
      log_.info("imported a repository", {{"repository", layout.repository.text()}, {"path", layout.path}});
    } else {
      report_problem(layout.path, imported.error());
    }
  }
}

void Importer::report_problem(const std::string& what, const Error& error) {
  report_.problems.push_back(what + ": " + error.message);
  if (is_transient(error.code)) ++report_.transient_problems;
  if (error.code == ErrorCode::denied && report_.inaccessible.empty()) report_.inaccessible = report_.problems.back();
}

io::Task<Result<void>> Importer::import_layout(OciLayout layout) {
  auto read = [path = layout.path + "/index.json"] { return read_whole(path, max_index_file); };
  HANSA_CO_TRY(const std::string text, co_await io::blocking(io::Pool::disk, std::move(read)));
  auto index = parse_layout_index(text);
  if (!index) co_return std::move(index).error().with_context("index.json");
  for (const auto& problem : index->problems) report_.problems.push_back(layout.path + "/index.json: " + problem);
  const io::TaskContext& context = co_await io::current_context();
  for (const auto& [digest, entry] : in_order_of_push(*index, layout.path)) {
    if (context.cancelled()) break;
    auto imported = co_await import_manifest(layout, digest, entry.media_type, entry.tags, max_layout_depth);
    if (imported) continue;
    report_problem(layout.path + ": the manifest " + digest.text() + with_tags(entry.tags), imported.error());
    // After a transient problem the import is repeated, and then finds the proper names.
    if (!is_transient(imported.error().code)) progress_.failed = true;
  }
  co_await tag_unnamed(layout, *index);
  co_return Result<void>{};
}

bool Importer::needs_import_tag(const OciLayout& layout, const LayoutIndex& index, const oci::Digest& digest) const {
  const ImportedManifest& manifest = progress_.manifests.at(digest);
  if (manifest.tagged) return false;
  const auto entry = index.entries.find(digest);
  if (entry != index.entries.end() && entry->second.named) return true;
  if (progress_.children.contains(digest)) return false;
  if (manifest.subject && progress_.manifests.contains(*manifest.subject)) return false;
  // It may be a child or a referrer of a manifest that could not be imported.
  return !layout.from_registry || progress_.failed || !index.problems.empty();
}

io::Task<void> Importer::tag_unnamed(OciLayout layout, const LayoutIndex& index) {
  std::map<oci::Digest, std::string> media_types;
  for (const auto& [digest, manifest] : progress_.manifests) {
    if (needs_import_tag(layout, index, digest)) media_types.emplace(digest, manifest.media_type);
  }
  progress_.blobs.clear();  // Garbage collection may have removed some of them since.
  const io::TaskContext& context = co_await io::current_context();
  for (const auto& [digest, media_type] : media_types) {
    if (context.cancelled()) co_return;
    const std::vector<oci::Tag> tags{oci::import_tag(digest)};
    auto tagged = co_await import_manifest(layout, digest, media_type, tags, max_layout_depth);
    if (!tagged) {
      report_problem(layout.path + ": the manifest " + digest.text() + with_tags(tags), tagged.error());
    } else if (progress_.manifests.at(digest).tagged) {
      report_.import_tags.push_back(layout.repository.text() + ":" + tags.front().text());
    }
  }
}

io::Task<Result<void>> Importer::import_manifest(OciLayout layout, oci::Digest digest, std::string media_type,
                                                 std::vector<oci::Tag> tags, std::size_t depth) {
  if (depth == 0) co_return make_error(ErrorCode::invalid, Subject::manifest, "indexes are nested too deeply");
  if (progress_.manifests.contains(digest) && tags.empty()) co_return Result<void>{};
  auto read = [path = layout_file(layout.path, digest), digest]() -> Result<std::string> {
    HANSA_TRY(auto body, read_whole(path, oci::max_manifest_size));
    if (oci::Digest::compute(digest.algorithm(), as_bytes(body)) != digest) {
      return make_error(ErrorCode::corrupt, Subject::manifest, path + ": the content does not match the digest");
    }
    return body;
  };
  HANSA_CO_TRY(std::string body, co_await io::blocking(io::Pool::disk, std::move(read)));
  if (media_type.empty()) media_type = guess_media_type(body);
  HANSA_CO_TRY(auto manifest, oci::parse_manifest(media_type, as_bytes(body)));
  HANSA_CO_CHECK(co_await import_references(layout, manifest, depth));
  HANSA_CO_TRY(tags, co_await free_tags(layout.repository, digest, std::move(tags)));
  HANSA_CO_CHECK(co_await put(layout.repository, digest, media_type, std::move(body), tags));
  for (const auto& child : manifest.children) progress_.children.insert(child.digest);
  const auto [imported, is_new] = progress_.manifests.try_emplace(digest);
  imported->second.media_type = std::move(media_type);
  if (manifest.subject) imported->second.subject = manifest.subject->digest;
  if (!tags.empty()) imported->second.tagged = true;
  if (is_new && ++report_.manifests % progress_log_interval == 0) {
    log_.info("import in progress", {{"manifests", report_.manifests}, {"repository", layout.repository.text()}});
  }
  co_return Result<void>{};
}

io::Task<Result<void>> Importer::import_references(OciLayout layout, oci::Manifest manifest, std::size_t depth) {
  for (const auto& blob : manifest.blobs) {
    HANSA_CO_CHECK(co_await import_blob(layout, blob.digest));
  }
  for (const auto& child : manifest.children) {
    HANSA_CO_CHECK(co_await import_child(layout, child, depth - 1));
  }
  HANSA_CO_CHECK(co_await confirm_children(layout, manifest.children, depth - 1));
  // A non-distributable layer need not be in the layout. Import it if it is.
  for (const auto& layer : manifest.foreign) {
    const bool absent = co_await is_absent(layout_file(layout.path, layer.digest));
    if (absent) continue;
    auto imported = co_await import_blob(layout, layer.digest);
    if (!imported) report_problem(layout.path + ": the layer " + layer.digest.text(), imported.error());
  }
  co_return Result<void>{};
}

io::Task<Result<void>> Importer::import_child(OciLayout layout, oci::Descriptor child, std::size_t depth) {
  if (progress_.skipped.contains(child.digest)) co_return Result<void>{};
  const bool absent = co_await is_absent(layout_file(layout.path, child.digest));
  if (absent) {
    ++report_.absent_children;
  } else {
    auto imported = co_await import_manifest(layout, child.digest, child.media_type, {}, depth);
    if (imported || is_transient(imported.error().code)) co_return imported;
    report_problem(layout.path + ": the manifest " + child.digest.text() + " of an index", imported.error());
    progress_.failed = true;
  }
  progress_.skipped.insert(child.digest);
  co_return Result<void>{};
}

// The registry accepts an index whose children are missing. The HEAD request also renews the child (H6).
io::Task<Result<void>> Importer::confirm_children(OciLayout layout, std::vector<oci::Descriptor> children,
                                                  std::size_t depth) {
  for (const auto& child : children) {
    if (!progress_.manifests.contains(child.digest)) continue;
    const auto present = co_await registry_.head_manifest(access_, layout.repository, child.digest);
    if (present) continue;
    if (present.error().code != ErrorCode::not_found) co_return present.error();
    progress_.manifests.erase(child.digest);
    --report_.manifests;
    progress_.blobs.clear();
    HANSA_CO_CHECK(co_await import_child(layout, child, depth));
  }
  co_return Result<void>{};
}

io::Task<Result<void>> Importer::import_blob(OciLayout layout, oci::Digest digest) {
  if (progress_.blobs.contains(digest)) co_return Result<void>{};
  auto present = co_await registry_.head_blob(access_, layout.repository, digest);
  bool here = present.has_value();
  if (!here) {
    // Repositories often share layers, so try to mount an existing blob first.
    HANSA_CO_TRY(here, co_await registry_.mount_blob(access_, layout.repository, digest, std::nullopt));
  }
  if (!here) {
    HANSA_CO_CHECK(co_await import_file(layout.repository, digest, layout_file(layout.path, digest)));
    ++report_.blobs;
  }
  progress_.blobs.insert(digest);
  co_return Result<void>{};
}

io::Task<Result<void>> Importer::import_file(oci::RepositoryName repository, oci::Digest digest, std::string path) {
  auto check_file = [this, &path] { return require_plain_file(path, copy_ ? O_RDONLY : O_RDWR); };
  Result<void> imported = co_await io::blocking(io::Pool::disk, std::move(check_file));
  if (imported && copy_) {
    FileSource source(path);
    imported = co_await registry_.push_blob(access_, std::move(repository), digest, source);
  } else if (imported) {
    imported = co_await registry_.adopt_blob(access_, std::move(repository), digest, path);
  }
  if (imported) co_return imported;
  Error error = std::move(imported).error();
  // The file belongs to another user, is on another file system, or the file system has no hard links.
  if (!copy_ && (error.code == ErrorCode::denied || error.code == ErrorCode::unsupported)) {
    error.code = ErrorCode::denied;
    error.message += "; with --copy the file only needs to be readable";
  }
  co_return std::move(error).with_context("the blob " + path);
}

io::Task<Result<std::vector<oci::Tag>>> Importer::free_tags(oci::RepositoryName repository, oci::Digest digest,
                                                            std::vector<oci::Tag> tags) {
  if (overwrite_) co_return tags;
  std::vector<oci::Tag> free;
  for (oci::Tag& tag : tags) {
    const auto there = co_await registry_.head_manifest(access_, repository, tag);
    if (!there && there.error().code != ErrorCode::not_found) co_return there.error();
    if (!there || there->digest == digest) {
      free.push_back(std::move(tag));
    } else {
      report_.problems.push_back(repository.text() + ":" + tag.text() + " already exists and was not changed to " +
                                 digest.text() + "; --overwrite would replace it");
    }
  }
  co_return free;
}

io::Task<Result<void>> Importer::put(oci::RepositoryName repository, oci::Digest digest, std::string media_type,
                                     std::string body, std::vector<oci::Tag> tags) {
  std::size_t done = 0;
  do {
    const std::size_t count = std::min(tags.size() - done, registry::max_tags_per_push);
    const auto first = tags.begin() + static_cast<std::ptrdiff_t>(done);
    registry::ManifestPush push{.reference = digest,
                                .tags = {first, first + static_cast<std::ptrdiff_t>(count)},
                                .media_type = media_type,
                                .body = body,
                                .if_match = {},
                                .if_none_match = false,
                                .check_sizes = false};
    auto pushed = co_await registry_.put_manifest(access_, repository, std::move(push));
    if (!pushed) co_return std::move(pushed).error();
    done += count;
    report_.tags += count;
  } while (done < tags.size());
  co_return Result<void>{};
}

}  // namespace hansa::importer
