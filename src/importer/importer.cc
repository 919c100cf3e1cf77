#include "importer/importer.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <system_error>
#include <utility>

#include "io/byte_source.h"
#include "io/wait.h"

namespace hansa::importer {
namespace {

// ErrorCode::denied counts as transient because the operator can fix file permissions.
bool is_transient(ErrorCode code) {
  using enum ErrorCode;
  return code == out_of_space || code == unavailable || code == too_many || code == timeout || code == conflict ||
         code == ambiguous || code == cancelled || code == denied;
}

constexpr std::size_t progress_log_interval = 1000;  // Manifests between two progress log lines.
constexpr std::string_view tag_annotation = "org.opencontainers.image.ref.name";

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

// Returns a discarded value instead of throwing if `text` is not JSON.
nlohmann::json parse_text(std::string_view text) {
  return nlohmann::json::parse(text, nullptr, false);
}

std::string text_of(const nlohmann::json& object, const char* key) {
  const auto found = object.find(key);
  return found != object.end() && found->is_string() ? found->get<std::string>() : std::string();
}

}  // namespace

std::string layout_file(const std::string& layout, const oci::Digest& digest) {
  return layout + "/blobs/" + std::string(to_string(digest.algorithm())) + "/" + digest.hex();
}

Result<LayoutIndex> parse_layout_index(std::string_view text) {
  const auto json = parse_text(text);
  if (!json.is_object()) return make_error(ErrorCode::invalid, Subject::file, "is not a JSON object");
  LayoutIndex index;
  const auto rows = json.find("manifests");
  if (rows == json.end() || rows->is_null()) return index;
  if (!rows->is_array()) return make_error(ErrorCode::invalid, Subject::file, "\"manifests\" is not an array");
  for (const auto& row : *rows) {
    const auto digest = row.is_object()
                            ? oci::Digest::parse(text_of(row, "digest"))
                            : Result<oci::Digest>(make_error(ErrorCode::invalid, "the entry is not an object"));
    if (!digest) {
      index.problems.push_back("skipped an entry of \"manifests\": " + digest.error().message);
      continue;
    }
    LayoutEntry& entry = index.entries.try_emplace(*digest, LayoutEntry{.row = index.entries.size()}).first->second;
    entry.media_type = text_of(row, "mediaType");
    const auto annotations = row.find("annotations");
    if (annotations == row.end() || !annotations->is_object()) continue;
    const std::string name = text_of(*annotations, std::string(tag_annotation).c_str());
    if (name.empty()) continue;
    if (auto tag = oci::Tag::parse(name)) {
      entry.tags.push_back(std::move(*tag));
    } else {
      index.problems.push_back("\"" + name + "\" is not a valid tag; " + digest->text() + " is imported without it");
    }
  }
  return index;
}

std::string guess_media_type(std::string_view body) {
  const auto json = parse_text(body);
  if (!json.is_object()) return {};
  if (auto type = text_of(json, "mediaType"); !type.empty()) return type;
  return std::string(json.contains("manifests") ? oci::media_type::image_index : oci::media_type::image_manifest);
}

namespace {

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

io::Task<void> Importer::run(std::vector<OciLayout> layouts) {
  const io::TaskContext& context = co_await io::current_context();
  for (const OciLayout& layout : layouts) {
    imported_.clear();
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
    if (!imported)
      report_problem(layout.path + ": the manifest " + digest.text() + with_tags(entry.tags), imported.error());
  }
  co_return Result<void>{};
}

io::Task<Result<void>> Importer::import_manifest(OciLayout layout, oci::Digest digest, std::string media_type,
                                                 std::vector<oci::Tag> tags, std::size_t depth) {
  if (depth == 0) co_return make_error(ErrorCode::invalid, Subject::manifest, "indexes are nested too deeply");
  if (imported_.contains(digest) && tags.empty()) co_return Result<void>{};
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
  HANSA_CO_CHECK(co_await import_references(layout, std::move(manifest), depth));
  HANSA_CO_CHECK(co_await put(layout.repository, digest, std::move(media_type), std::move(body), std::move(tags)));
  if (imported_.insert(digest).second && ++report_.manifests % progress_log_interval == 0) {
    log_.info("import in progress", {{"manifests", report_.manifests}, {"repository", layout.repository.text()}});
  }
  co_return Result<void>{};
}

io::Task<Result<void>> Importer::import_references(OciLayout layout, oci::Manifest manifest, std::size_t depth) {
  for (const auto& blob : manifest.blobs) {
    HANSA_CO_CHECK(co_await import_blob(layout, blob.digest));
  }
  for (const auto& child : manifest.children) {
    HANSA_CO_CHECK(co_await import_manifest(layout, child.digest, child.media_type, {}, depth - 1));
  }
  // A non-distributable layer need not be in the layout. Import it if it is.
  for (const auto& layer : manifest.foreign) {
    auto check_exists = [file = layout_file(layout.path, layer.digest)] {
      std::error_code ignored;
      return std::filesystem::exists(file, ignored);
    };
    const bool is_here = co_await io::blocking(io::Pool::disk, std::move(check_exists));
    if (!is_here) continue;
    auto imported = co_await import_blob(layout, layer.digest);
    if (!imported) report_problem(layout.path + ": the layer " + layer.digest.text(), imported.error());
  }
  co_return Result<void>{};
}

io::Task<Result<void>> Importer::import_blob(OciLayout layout, oci::Digest digest) {
  if (imported_.contains(digest)) co_return Result<void>{};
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
  imported_.insert(digest);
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
  HANSA_CO_TRY(tags, co_await free_tags(repository, digest, std::move(tags)));
  std::size_t done = 0;
  do {
    const std::size_t count = std::min(tags.size() - done, registry::max_tags_per_push);
    const auto first = tags.begin() + static_cast<std::ptrdiff_t>(done);
    registry::ManifestPush push{.reference = digest,
                                .tags = {first, first + static_cast<std::ptrdiff_t>(count)},
                                .media_type = media_type,
                                .body = body,
                                .if_match = {},
                                .if_none_match = false};
    auto pushed = co_await registry_.put_manifest(access_, repository, std::move(push));
    if (!pushed) co_return std::move(pushed).error();
    done += count;
    report_.tags += count;
  } while (done < tags.size());
  co_return Result<void>{};
}

}  // namespace hansa::importer
