#include "base/tar/reader.h"

#include <gtest/gtest.h>

#include <archive.h>
#include <archive_entry.h>

#include <string>
#include <vector>

namespace hansa::tar::reader_test {
namespace {

// Returns an archive whose files ./0, ./1 and so on contain "data" and then `hole` zeros that are not stored.
std::string packed(const std::vector<int>& compressions, int files, std::size_t hole = 0) {
  std::string bytes(64 * KiB, '\0');
  std::size_t used = 0;
  ::archive* writer = ::archive_write_new();
  ::archive_write_set_format_pax_restricted(writer);
  for (const int compression : compressions) ::archive_write_add_filter(writer, compression);
  ::archive_write_open_memory(writer, bytes.data(), bytes.size(), &used);
  const std::string content = "data" + std::string(hole, '\0');
  for (int i = 0; i < files; ++i) {
    ::archive_entry* entry = ::archive_entry_new();
    ::archive_entry_set_pathname(entry, ("./" + std::to_string(i)).c_str());
    ::archive_entry_set_filetype(entry, AE_IFREG);
    ::archive_entry_set_size(entry, static_cast<la_int64_t>(content.size()));
    if (hole > 0) ::archive_entry_sparse_add_entry(entry, 0, 4);
    ::archive_write_header(writer, entry);
    ::archive_write_data(writer, content.data(), content.size());
    ::archive_entry_free(entry);
  }
  ::archive_write_free(writer);
  return bytes.substr(0, used);
}

// Returns the path and the content of each entry.
Result<std::string> unpacked(const std::string& archive, Limits limits = {.entries = 2, .bytes = 8 * KiB}) {
  Reader reader(source_of(as_bytes(archive)), limits);
  std::string text;
  std::vector<std::byte> buffer(3);
  while (true) {
    HANSA_TRY(const auto entry, reader.next());
    if (!entry) return text;
    text += entry->path;
    for (std::size_t count = 1; count > 0;) {
      HANSA_TRY(count, reader.read(buffer));
      text += as_text(ConstBytes(buffer).first(count));
    }
  }
}

TEST(TarReader, ReadsEachCompressionUpToTheLimits) {
  for (const int compression : {ARCHIVE_FILTER_NONE, ARCHIVE_FILTER_GZIP, ARCHIVE_FILTER_ZSTD}) {
    const std::string archive = packed({compression}, 2);
    const std::size_t size = packed({}, 2).size();
    EXPECT_EQ(unpacked(archive, {.entries = 2, .bytes = size}).value(), "0data1data");
    EXPECT_EQ(unpacked(archive, {.entries = 2, .bytes = size - 1}).error().code, ErrorCode::too_large);
    EXPECT_EQ(unpacked(packed({compression}, 3)).error().message, "the archive has more than 2 entries");
  }
}

TEST(TarReader, RemovesOnlyOneLayerOfCompression) {
  EXPECT_EQ(unpacked(packed({ARCHIVE_FILTER_GZIP, ARCHIVE_FILTER_GZIP}, 1)).error().code, ErrorCode::invalid);
}

TEST(TarReader, ReturnsAndCountsTheZerosOfASparseFile) {
  EXPECT_EQ(unpacked(packed({}, 1, 10)).value(), "0data" + std::string(10, '\0'));
  EXPECT_EQ(unpacked(packed({}, 1, 8 * KiB)).error().message, "the archive unpacks to more than 8192 bytes");
}

TEST(TarReader, RefusesAnIncompleteArchive) {
  for (const std::string& start :
       {std::string(), packed({}, 1).substr(0, 514), packed({ARCHIVE_FILTER_GZIP}, 1).substr(0, 30),
        packed({ARCHIVE_FILTER_ZSTD}, 1).substr(0, 30)}) {
    EXPECT_EQ(unpacked(start).error().code, ErrorCode::invalid) << start.size();
  }
}

TEST(TarReader, PassesOnTheErrorOfItsSource) {
  const std::string start = packed({}, 1).substr(0, 100);
  auto failing = [source = source_of(as_bytes(start))](Bytes out) -> Result<std::size_t> {
    HANSA_TRY(const std::size_t count, source(out));
    if (count == 0) return make_error(ErrorCode::io, "the disk failed");
    return count;
  };
  EXPECT_EQ(Reader(failing, {.entries = 1, .bytes = KiB}).next().error().code, ErrorCode::io);
}

}  // namespace
}  // namespace hansa::tar::reader_test
