#include "net/http/transport/tls.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <fstream>

#include "net/http/testing/certificates.h"
#include "net/http/testing/socket_client.h"
#include "net/http/transport/stream.h"

namespace hansa::http::test::tls_test {
namespace {

struct TlsClientOptions {
  int version = 0;  // 0 allows any version.
  std::string ciphers;
  std::string protocols;  // ALPN, in wire form
  const Identity* identity = nullptr;
};

class TlsClient final : public Client {
 public:
  explicit TlsClient(std::uint16_t port, const TlsClientOptions& options = {})
      : Client(port), context_(SSL_CTX_new(TLS_client_method())) {
    if (options.version != 0) {
      SSL_CTX_set_min_proto_version(context_.get(), options.version);
      SSL_CTX_set_max_proto_version(context_.get(), options.version);
    }
    // The client accepts anything, so any refusal comes from the server.
    SSL_CTX_set_security_level(context_.get(), 0);
    if (!options.ciphers.empty()) SSL_CTX_set_cipher_list(context_.get(), options.ciphers.c_str());
    if (options.identity != nullptr) {
      SSL_CTX_use_certificate(context_.get(), options.identity->certificate.get());
      SSL_CTX_use_PrivateKey(context_.get(), options.identity->key.get());
    }
    session_.reset(SSL_new(context_.get()));
    if (!options.protocols.empty()) {
      SSL_set_alpn_protos(session_.get(), reinterpret_cast<const unsigned char*>(options.protocols.data()),
                          static_cast<unsigned>(options.protocols.size()));
    }
    SSL_set_fd(session_.get(), descriptor());
    secured_ = SSL_connect(session_.get()) == 1;
    ERR_clear_error();
  }
  bool secured() const { return secured_; }
  std::string cipher() const { return SSL_get_cipher_name(session_.get()); }
  bool can_resume() const { return SSL_SESSION_is_resumable(SSL_get0_session(session_.get())) == 1; }
  std::string server_name() const {
    const X509* certificate = SSL_get0_peer_certificate(session_.get());
    if (certificate == nullptr) return {};
    char text[256];
    X509_NAME_get_text_by_NID(X509_get_subject_name(certificate), NID_commonName, text, sizeof text);
    return text;
  }
  std::string protocol() const {
    const unsigned char* text = nullptr;
    unsigned length = 0;
    SSL_get0_alpn_selected(session_.get(), &text, &length);
    return {reinterpret_cast<const char*>(text), length};
  }

 private:
  ssize_t write_some(std::string_view text) override {
    return SSL_write(session_.get(), text.data(), static_cast<int>(text.size()));
  }
  ssize_t read_some(char* out, std::size_t size) override {
    return SSL_read(session_.get(), out, static_cast<int>(size));
  }

  std::unique_ptr<SSL_CTX, Free> context_;
  std::unique_ptr<SSL, Free> session_;
  bool secured_ = false;
};

io::Task<Response> who(Request& request) {
  Response response;
  response.body = std::string(request.connection.tls ? "tls:" : "plain:") +
                  (request.connection.certificate ? request.connection.certificate->common_name : "");
  co_return response;
}

TEST(Tls, ServesVersions12And13AndNothingOlder) {
  const TlsDirectory setup;
  TestServer running(echo, {}, setup.files);
  for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
    TlsClient client(running.port(), {.version = version, .ciphers = {}, .protocols = {}});
    ASSERT_TRUE(client.secured());
    EXPECT_EQ(client.get("/a").body, "GET /a 0:");
    EXPECT_EQ(client.ask("PUT /b HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhello").body, "PUT /b 5:hello");
  }
  EXPECT_FALSE(TlsClient(running.port(), {.version = TLS1_1_VERSION, .ciphers = {}, .protocols = {}}).secured());
}

TEST(Tls, OnlyForwardSecretAeadCiphers) {
  const TlsDirectory setup;
  TestServer running(echo, {}, setup.files);
  for (const char* weak : {"ECDHE-ECDSA-AES128-SHA", "ECDHE-ECDSA-AES128-SHA256", "AES128-GCM-SHA256"}) {
    EXPECT_FALSE(TlsClient(running.port(), {.version = TLS1_2_VERSION, .ciphers = weak, .protocols = {}}).secured())
        << weak;
  }
  EXPECT_TRUE(TlsClient(running.port(),
                        {.version = TLS1_2_VERSION, .ciphers = "ECDHE-ECDSA-AES128-GCM-SHA256", .protocols = {}})
                  .secured());
}

TEST(Tls, NegotiatesHttp11AndRejectsOtherProtocols) {
  const TlsDirectory setup;
  TestServer running(echo, {}, setup.files);
  TlsClient both(running.port(), {.ciphers = {}, .protocols = "\x02h2\x08http/1.1"});
  ASSERT_TRUE(both.secured());
  EXPECT_EQ(both.protocol(), "http/1.1");
  EXPECT_FALSE(TlsClient(running.port(), {.ciphers = {}, .protocols = "\x02h2"}).secured());
}

TEST(Tls, LargeBodiesAndFilesArriveIntact) {
  const TlsDirectory setup;
  std::string content(10'000'000, '\0');
  for (std::size_t i = 0; i < content.size(); ++i) content[i] = static_cast<char>((i * 2654435761U) >> 24);
  const std::string path = setup.directory / "content";
  std::ofstream(path, std::ios::binary) << content;
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  TestServer running(
      [&](Request& request) -> io::Task<Response> {
        if (request.method == Method::put) {
          auto reply = echo(request);
          co_return co_await std::move(reply);
        }
        Response response;
        FileBody body;
        body.descriptor = file;
        body.offset = 1;
        body.length = content.size() - 1;
        response.body = std::move(body);
        co_return response;
      },
      {}, setup.files);
  TlsClient client(running.port());
  const int small = 32 * 1024;  // Forces the server to wait for the client repeatedly.
  ::setsockopt(client.descriptor(), SOL_SOCKET, SO_RCVBUF, &small, sizeof small);
  EXPECT_TRUE(client.get("/").body == content.substr(1));
  client.send("PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: 10000000\r\n\r\n" + content);
  EXPECT_TRUE(client.answer().body == "PUT / 10000000:" + content);
  ::close(file);
}

TEST(Tls, PrefersAes128AndStillIssuesTicketsToAClientThatCanResume) {
  const TlsDirectory setup;
  TestServer running(echo, {}, setup.files);
  TlsClient client(running.port());
  EXPECT_EQ(client.get("/").status, 200);
  EXPECT_EQ(client.cipher(), "TLS_AES_128_GCM_SHA256");
  EXPECT_TRUE(client.can_resume());
}

// Serves a sparse file, which may be shorter than the response declares.
class FileOverTls : public ::testing::Test {
 protected:
  static constexpr std::uint64_t size = 64 * MiB;
  FileOverTls() { EXPECT_EQ(::ftruncate(file, size), 0); }
  ~FileOverTls() override { ::close(file); }
  io::Task<Response> serve(Request& request) {
    if (request.path() == "/small") co_return co_await echo(request);
    Response response;
    response.body =
        FileBody{.descriptor = request.path() == "/file" ? file : -1, .length = size, .keep = {}, .prepare = {}};
    co_return response;
  }

  const TlsDirectory setup;
  const int file = ::open(std::string(setup.directory / "content").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  TestServer running{[this](Request& request) { return serve(request); }, {}, setup.files};
};

TEST_F(FileOverTls, TruncatedOrUnreadableFileEndsOnlyItsResponse) {
  TlsClient reader(running.port());
  reader.send("GET /file HTTP/1.1\r\nHost: x\r\n\r\n");
  ASSERT_TRUE(reader.receive());
  ASSERT_EQ(::ftruncate(file, 1), 0);
  EXPECT_LT(reader.rest().size(), size);
  TlsClient other(running.port());
  other.send("GET /unreadable HTTP/1.1\r\nHost: x\r\n\r\n");
  EXPECT_LT(other.rest().size(), 1 * KiB);
  EXPECT_EQ(TlsClient(running.port()).get("/small").status, 200);
}

// The socket takes only a part of each batch, as it may when the kernel is short of memory.
TEST(TlsBatch, RecordsThatTheSocketDoesNotTakeAreFlushedInOrder) {
  const TlsDirectory setup;
  io::asio::EventLoops loops(1);
  std::array<int, 2> ends{};
  ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()), 0);
  const int small = 32 * 1024;
  ::setsockopt(ends[0], SOL_SOCKET, SO_SNDBUF, &small, sizeof small);
  Stream sender(loops.loop(0), ends[0]);
  Stream receiver(loops.loop(0), ends[1]);
  ASSERT_TRUE(sender.start_tls(TlsContext::load(setup.files).value()));
  ASSERT_TRUE(receiver.start_tls(TlsContext::load_client({"", "", "", ClientTls::Trust::any}).value()));
  for (int round = 0; round < 3; ++round) {
    for (Stream* stream : {&receiver, &sender}) stream->handshake();
  }
  std::string data(max_tls_batch, '\0');
  for (std::size_t i = 0; i < data.size(); ++i) data[i] = static_cast<char>(i % 251);
  std::vector<std::byte> buffer(tls_batch_buffer_bytes);
  const Step written = sender.write_batch(as_bytes(data), buffer);
  EXPECT_EQ(written.kind, Step::Kind::want_write);
  EXPECT_EQ(written.bytes, data.size());

  std::string received;
  while (received.size() < data.size()) {
    const Step step = receiver.read(buffer);  // It also overwrites the shared buffer, as another connection would.
    ASSERT_NE(step.kind, Step::Kind::failed);
    received.append(reinterpret_cast<const char*>(buffer.data()), step.bytes);
    sender.flush();
  }
  EXPECT_TRUE(received == data);
}

TEST(Tls, PlainTextRequestGets400) {
  const TlsDirectory setup;
  TestServer running(echo, {}, setup.files);
  Client client(running.port());
  const Answer answer = client.get("/");
  EXPECT_EQ(answer.status, 400);
  EXPECT_NE(answer.body.find("https://"), std::string::npos);
  EXPECT_TRUE(client.closed());
}

TEST(Tls, StalledHandshakeIsClosed) {
  const TlsDirectory setup;
  Limits limits;
  limits.header_timeout = std::chrono::milliseconds(50);
  TestServer running(echo, limits, setup.files);
  EXPECT_EQ(Client(running.port()).rest(), "");
  Client halfway(running.port());
  halfway.send("\x16\x03\x01");
  EXPECT_EQ(halfway.rest(), "");
}

TEST(Tls, AClientCertificateIsVerifiedWhenGiven) {
  TlsDirectory setup;
  const Identity alice("alice");
  const Identity mallory("mallory");
  alice.write(setup.directory / "alice.pem", setup.directory / "alice.key");
  setup.files.client_ca = setup.directory / "alice.pem";
  TestServer running(who, {}, setup.files);
  EXPECT_EQ(TlsClient(running.port()).get("/").body, "tls:");
  EXPECT_EQ(TlsClient(running.port(), {.ciphers = {}, .protocols = {}, .identity = &alice}).get("/").body, "tls:alice");
  TlsClient stranger(running.port(), {.ciphers = {}, .protocols = {}, .identity = &mallory});
  EXPECT_EQ(stranger.get("/").status, 0);
}

TEST(Tls, IntermediateCaIsTrustedWithoutRoot) {
  TlsDirectory setup;
  const Identity root("root");
  const Identity issuing("issuing", &root);
  const Identity alice("alice", &issuing);
  const Identity mallory("mallory", &root);
  issuing.write(setup.directory / "alice.pem", setup.directory / "alice.key");
  setup.files.client_ca = setup.directory / "alice.pem";
  TestServer running(who, {}, setup.files);
  EXPECT_EQ(TlsClient(running.port(), {.ciphers = {}, .protocols = {}, .identity = &alice}).get("/").body, "tls:alice");
  TlsClient stranger(running.port(), {.ciphers = {}, .protocols = {}, .identity = &mallory});
  EXPECT_EQ(stranger.get("/").status, 0);
}

TEST(TlsReload, AffectsOnlyNewConnections) {
  const TlsDirectory setup;
  TestServer running(echo, {}, setup.files);
  TlsClient before(running.port());
  EXPECT_EQ(before.server_name(), "first.example");
  Identity("second.example").write(setup.files.certificate, setup.files.key);
  const auto reloaded = running.server().reload_tls();
  ASSERT_TRUE(reloaded) << describe(reloaded.error());
  EXPECT_EQ(TlsClient(running.port()).server_name(), "second.example");
  EXPECT_EQ(before.get("/").status, 200);
}

TEST(TlsReload, RemovingCaClosesOpenConnectionsOfItsClients) {
  TlsDirectory setup;
  const Identity alice("alice");
  alice.write(setup.directory / "alice.pem", setup.directory / "alice.key");
  setup.files.client_ca = setup.directory / "alice.pem";
  TestServer running(who, {}, setup.files);
  TlsClient anonymous(running.port());
  TlsClient client(running.port(), {.ciphers = {}, .protocols = {}, .identity = &alice});
  EXPECT_EQ(client.get("/").body, "tls:alice");
  EXPECT_TRUE(running.server().reload_tls());
  EXPECT_EQ(client.get("/").body, "tls:alice") << "the CA is still trusted";
  Identity("other").write(setup.directory / "alice.pem", setup.directory / "alice.key");
  EXPECT_TRUE(running.server().reload_tls());
  EXPECT_EQ(client.get("/").status, 0);
  EXPECT_EQ(anonymous.get("/").body, "tls:");
}

TEST(TlsReload, AFailureNamesTheFileAndKeepsTheOldCertificate) {
  const TlsDirectory setup;
  TestServer running(echo, {}, setup.files);
  const auto expect_failure = [&](const std::string& words) {
    const auto reloaded = running.server().reload_tls();
    ASSERT_FALSE(reloaded) << words;
    EXPECT_NE(reloaded.error().message.find(words), std::string::npos) << reloaded.error().message;
    TlsClient client(running.port());
    EXPECT_EQ(client.server_name(), "first.example");
    EXPECT_EQ(client.get("/").status, 200);
  };
  Identity("other.example").write(setup.files.certificate, setup.directory / "other.key");
  expect_failure("key.pem: does not belong to the certificate");
  std::ofstream(setup.files.certificate) << "not a certificate";
  expect_failure("cert.pem: holds no PEM certificate");
  ::unlink(setup.files.certificate.c_str());
  expect_failure("cert.pem: cannot be read: No such file");
  setup.identity.write(setup.files.certificate, setup.files.key);
  std::ofstream(setup.files.key) << "not a key";
  expect_failure("key.pem: holds no unencrypted PEM private key");
}

TEST(TlsReload, APlainListenerHasNothingToReload) {
  TestServer running(echo);
  EXPECT_FALSE(running.server().reload_tls());
}

}  // namespace
}  // namespace hansa::http::test::tls_test
