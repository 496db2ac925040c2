package rollcall

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	. "rollcall.example/rollcall/internal/membertest"
	"rollcall.example/rollcall/internal/pb"
)

// selfSigned returns a certificate and its key in one PEM text.
func selfSigned(t *testing.T, name string) []byte {
	public, private, _ := ed25519.GenerateKey(nil)
	uri, _ := url.Parse("rollcall://" + name)
	template := &x509.Certificate{URIs: []*url.URL{uri}, NotBefore: time.Now(), NotAfter: time.Now().Add(time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	Check(t, err)
	key, _ := x509.MarshalPKCS8PrivateKey(private)
	return append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
}

func serveTLS(n *Network, identity []byte) *grpc.Server {
	pair, err := tls.X509KeyPair(identity, identity)
	Check(n.T, err)
	config := &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequestClientCert}
	return n.Serve(members[0], grpc.Creds(credentials.NewTLS(config)))
}

func TestRenewedCredentialFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, directory := &Network{T: t}, t.TempDir()
		save := func(name string, content []byte) string {
			path := filepath.Join(directory, name)
			Check(t, os.WriteFile(path, fmt.Appendf(nil, "\ufeff%s\r\n", content), 0o600))
			return path
		}
		expect := func(want string) *Call {
			call := n.Accept(pb.MethodFollow)
			caller, _ := peer.FromContext(call.Context())
			names := caller.AuthInfo.(credentials.TLSInfo).State.PeerCertificates[0].URIs
			Equal(t, fmt.Sprint(names, metadata.ValueFromIncomingContext(call.Context(), "authorization")), want)
			return call
		}
		identity, own := selfSigned(t, "member/a"), save("own", selfSigned(t, "client/old"))
		server := serveTLS(n, identity)
		c := connect(n, Config{CA: save("ca", identity), Certificate: own, Key: own, TokenFile: save("token", []byte("old"))})
		go pickID(c, "web")
		call := expect("[rollcall://client/old] [Bearer old]")

		save("own", selfSigned(t, "client/new"))
		save("token", []byte("new"))
		call.End(Failure(codes.Unauthenticated, "UNAUTHENTICATED", 0))
		expect("[rollcall://client/new] [Bearer new]")

		identity = selfSigned(t, "member/a")
		save("ca", identity)
		save("token", nil)
		server.Stop()
		serveTLS(n, identity)
		expect("[rollcall://client/new] [Bearer new]")
	})
}

func TestOnlyMembersOfTheCAAreTrusted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trusted := selfSigned(t, "client/shop")
		for _, identity := range [][]byte{trusted, selfSigned(t, "member/a")} {
			n := &Network{T: t}
			serveTLS(n, identity)
			_, err := pickID(connect(n, Config{CA: string(trusted)}), "web")
			if !strings.Contains(fmt.Sprint(err), "x509") {
				t.Fatalf("got %v, want a certificate error", err)
			}
		}
	})
}
