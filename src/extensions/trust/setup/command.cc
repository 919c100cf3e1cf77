// `hansa trust` lists, adds or removes the keys and certificates that verify signatures.
#include <string>
#include <utility>

#include "base/io/asio/posix_disk.h"
#include "base/user_text.h"
#include "extensions/trust/api/operations.h"
#include "extensions/trust/keys.h"
#include "extensions/trust/setup/commands.h"
#include "net/pki/files.h"

namespace hansa::cli {
namespace {

constexpr const char* trust_help = R"(In a cluster, any node acts for all nodes. See docs/how-to/verify-signatures.md.

Examples:
  hansa trust add --cosign cosign.pub --name release
  hansa trust add --notation root.crt
  hansa trust add --sigstore-root trusted_root.json
  hansa trust add --identity ci@example.org --issuer https://accounts.google.com --name ci
  hansa trust list
  hansa trust remove --id 3f9c0a51d2e7)";

std::string short_key_id_cell(const Json& id) {
  return plain_cell(id).substr(0, trust::short_id_digits);
}

void print_trust_keys(const std::string& heading, const answers::TrustKeyList& answer) {
  const Columns columns = {{"ID", &answers::TrustKey::id, short_key_id_cell},
                           {"NAME", &answers::TrustKey::name},
                           {"STORE", &answers::TrustKey::store},
                           {"ALGORITHM", &answers::TrustKey::algorithm},
                           {"EXPIRES", &answers::TrustKey::expires_at},
                           {"SUBJECT", &answers::TrustKey::subject},
                           {"SUSPENDED", &answers::TrustKey::suspended}};
  if (!heading.empty()) print_line(heading);
  print_table(json_of(answer.keys), columns);
  if (!answer.warning.empty()) print_note("hansa: " + answer.warning);
}

Result<std::string> content_to_trust(const Call& call) {
  for (const char* option : {"--cosign", "--notation", "--sigstore-root"}) {
    if (!call.has(option)) continue;
    HANSA_TRY(std::string bytes, pki::read_file(*io::asio::posix_disk(), call.text(option)));
    // Notation's certificates may be DER, which starts with the tag of a sequence and a length in long form.
    if (call.has("--notation") && (bytes.starts_with("\x30\x81") || bytes.starts_with("\x30\x82"))) return bytes;
    return user_text(bytes, call.text(option));
  }
  Json signer = {{"issuer", call.text("--issuer")}};
  if (call.has("--identity")) signer["identity"] = call.text("--identity");
  if (call.has("--identity-regexp")) signer["identityRegexp"] = call.text("--identity-regexp");
  return format_json(signer);
}

std::string trust_store_for(const Call& call, const std::string& content) {
  if (call.has("--cosign")) return content.contains("BEGIN CERTIFICATE") ? "cosignCa" : "cosign";
  if (call.has("--notation")) return call.has("--store") ? call.text("--store") : "ca";
  return call.has("--sigstore-root") ? "sigstoreRoot" : "identity";
}

Result<void> add_trust_keys(Call& call) {
  HANSA_TRY(const std::string content, content_to_trust(call));
  const std::string store = trust_store_for(call, content);
  // The file is checked here too, so that a private key that was named by mistake does not leave this machine.
  HANSA_RETURN_IF_ERROR(trust::parse_upload(*trust::parse_store(store), content));
  Request request = request_for(operations::add_trust_keys, {.name = call.text("--name"), .store = store});
  request.raw_body = content;
  HANSA_TRY(const Json answer, call.send(request));
  call.print(answer, printer_of<answers::TrustKeyList>(std::bind_front(print_trust_keys, "stored:")));
  return {};
}

Result<void> list_trust_keys(Call& call) {
  return call.perform(operations::list_trust_keys, std::bind_front(print_trust_keys, ""));
}

Result<void> remove_trust_key(Call& call) {
  return call.perform(operations::remove_trust_key, std::bind_front(print_trust_keys, "removed:"));
}

}  // namespace

void add_trust_command(Commands& commands) {
  Command& command = commands.add(Topic::images, "trust", "Manage the keys that verify signatures").details(trust_help);
  command.verb("list", "List the trusted keys and certificates").anywhere(list_trust_keys);
  command.verb("add", "Trust a public key, certificates or a keyless signer, or rename them")
      .exactly_one_of(
          {file_option("--cosign", "A PEM public key, or the certificate of an authority"),
           file_option("--notation", "Certificates in PEM or DER"),
           file_option("--sigstore-root", "Sigstore's trusted_root.json, for keyless signatures"),
           text_option("--identity", "NAME", "Address or URI of a keyless signer").needs("--issuer"),
           text_option("--identity-regexp", "PATTERN", "Regular expression for the whole of it").needs("--issuer")})
      .with({text_option("--issuer", "URL", "Identity provider of a keyless signer"),
             text_option("--store", "STORE", "Trust store of notation (default: ca)")
                 .choices({"ca", "signingAuthority", "tsa"})
                 .needs("--notation"),
             text_option("--name", "NAME", "Name in verdicts and policies (default: the short id)")})
      .anywhere(add_trust_keys);
  command.verb("remove", "Stop trusting a key or a certificate")
      .with({text_option("--id", "ID", "Its id, as `hansa trust list` shows it")
                 .field(&requests::TrustKeyRemoval::id)
                 .required(),
             text_option("--store", "STORE", "Remove it only from this store")
                 .choices({"cosign", "ca", "signingAuthority", "tsa", "cosignCa", "sigstoreRoot", "identity"})
                 .field(&requests::TrustKeyRemoval::store)})
      .anywhere(remove_trust_key);
}

}  // namespace hansa::cli
