#include "store/object_store/s3/documents.h"

#include <algorithm>
#include <cstddef>
#include <pugixml.hpp>
#include <sstream>
#include <utility>

#include "net/cloud/xml.h"
#include "net/http/protocol/text.h"

namespace hansa::object_store::s3 {
namespace {

Error malformed(const std::string& what) {
  return make_error(ErrorCode::invalid, "the response is not that of an S3 server: " + what);
}

Result<pugi::xml_node> load_root(pugi::xml_document& document, std::string_view xml, const char* name) {
  auto parsed = cloud::parse_xml(xml);
  if (!parsed) return malformed(std::string("it is not a valid ") + name + ": " + parsed.error().message);
  document = *std::move(parsed);
  if (!document.child(name)) return malformed(std::string("the root element is not ") + name);
  return document.child(name);
}

bool has_text(pugi::xml_node parent, const char* name, std::string_view text) {
  return parent.child_value(name) == text;
}

// A server that ignores encoding-type=url does not repeat it. Amazon writes a space as '+'.
Result<std::string> decode_key(pugi::xml_node list, std::string key) {
  if (!has_text(list, "EncodingType", "url")) return key;
  std::ranges::replace(key, '+', ' ');
  auto decoded = http::percent_decode(key);
  if (!decoded) return malformed("a key has an invalid escape");
  return decoded;
}

Result<std::string> relative_key(pugi::xml_node list, pugi::xml_node item, std::string_view root) {
  HANSA_TRY(const std::string key, decode_key(list, item.child_value("Key")));
  if (!key.starts_with(root)) return malformed("it lists a key outside the requested prefix");
  return key.substr(root.size());
}

}  // namespace

Result<Page<ObjectInfo>> parse_object_list(std::string_view xml, std::string_view root) {
  pugi::xml_document document;
  HANSA_TRY(const auto list, load_root(document, xml, "ListBucketResult"));
  Page<ObjectInfo> page;
  for (const auto item : list.children("Contents")) {
    HANSA_TRY(std::string key, relative_key(list, item, root));
    const auto size = http::parse_decimal(item.child_value("Size"));
    if (!size) return malformed("an object has no size");
    page.items.push_back({.key = std::move(key), .size = *size, .version = version_of(item.child_value("ETag"))});
  }
  if (!has_text(list, "IsTruncated", "true")) return page;
  page.next = list.child_value("NextContinuationToken");
  if (page.next.empty()) return malformed("a truncated list has no continuation token, as ListObjectsV2 requires");
  return page;
}

Result<Page<MultipartUpload>> parse_upload_list(std::string_view xml, std::string_view root) {
  pugi::xml_document document;
  HANSA_TRY(const auto list, load_root(document, xml, "ListMultipartUploadsResult"));
  Page<MultipartUpload> page;
  for (const auto item : list.children("Upload")) {
    HANSA_TRY(std::string key, relative_key(list, item, root));
    page.items.push_back({.key = std::move(key), .id = item.child_value("UploadId")});
  }
  if (!has_text(list, "IsTruncated", "true")) return page;
  HANSA_TRY(const std::string key, decode_key(list, list.child_value("NextKeyMarker")));
  const std::string id = list.child_value("NextUploadIdMarker");
  if (key.empty() && id.empty()) return malformed("a truncated list has no markers");
  page.next = id + "\n" + key;
  return page;
}

cloud::Query upload_list_markers(std::string_view token) {
  const std::size_t separator = token.find('\n');
  cloud::Query markers;
  if (separator == std::string_view::npos) return markers;
  if (separator > 0) markers.emplace_back("upload-id-marker", token.substr(0, separator));
  if (separator + 1 < token.size()) markers.emplace_back("key-marker", token.substr(separator + 1));
  return markers;
}

Result<std::string> parse_upload_id(std::string_view xml) {
  const auto document = cloud::parse_xml(xml).value_or(pugi::xml_document());
  // The name of the root element varies: rclone omits the "Result" of InitiateMultipartUploadResult.
  const pugi::xml_node result = document.document_element();
  if (has_text(result, "UploadId", "")) return malformed("it has no upload id");
  return std::string(result.child_value("UploadId"));
}

std::string completion_document(const std::vector<UploadedPart>& parts) {
  pugi::xml_document document;
  auto root = document.append_child("CompleteMultipartUpload");
  root.append_attribute("xmlns") = "http://s3.amazonaws.com/doc/2006-03-01/";
  for (const auto& part : parts) {
    auto node = root.append_child("Part");
    node.append_child("PartNumber").text() = part.number;
    node.append_child("ETag").text() = part.tag.c_str();
  }
  std::ostringstream text;
  document.save(text, "", pugi::format_raw | pugi::format_no_declaration);
  return std::move(text).str();
}

bool is_completion_result(std::string_view xml) {
  pugi::xml_document document;
  return load_root(document, xml, "CompleteMultipartUploadResult").has_value();
}

std::string version_of(std::string_view etag) {
  std::string version(etag);
  std::erase(version, '"');
  return version;
}

}  // namespace hansa::object_store::s3
