package rollcall

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
)

// reloadingTLS reads the credential files for each connection, so that renewals need no restart.
type reloadingTLS struct {
	credentials.TransportCredentials
	config *Config
}

func (r reloadingTLS) Clone() credentials.TransportCredentials { return r }

func (r reloadingTLS) ClientHandshake(
	ctx context.Context, authority string, conn net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	host, _, _ := net.SplitHostPort(authority)
	config, err := r.config.loadTLS(host)
	if err != nil {
		return nil, nil, err
	}
	return credentials.NewTLS(config).ClientHandshake(ctx, authority, conn)
}

func (c *Config) loadTLS(host string) (*tls.Config, error) {
	config := &tls.Config{}
	if c.CA != "" {
		ca, err := readPEM("CA", c.CA)
		if err != nil {
			return nil, err
		}
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(ca) {
			return nil, invalidField("CA", "holds no PEM certificate; use the cluster's ca.crt")
		}
		// verifyMember replaces the standard verification, which insists on the host name.
		config.InsecureSkipVerify = true
		config.VerifyConnection = func(state tls.ConnectionState) error {
			return verifyMember(state.PeerCertificates, roots, host)
		}
	}
	if c.Certificate == "" {
		return config, nil
	}
	certificate, err := readPEM("Certificate", c.Certificate)
	if err != nil {
		return nil, err
	}
	key, err := readPEM("Key", c.Key)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		return nil, invalidField("Certificate", "%v; use a PEM certificate with its key", err)
	}
	config.Certificates = []tls.Certificate{pair}
	return config, nil
}

// verifyMember accepts a member's certificate at any address, and other certificates only for their host.
func verifyMember(chain []*x509.Certificate, roots *x509.CertPool, host string) error {
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, certificate := range chain[1:] {
		options.Intermediates.AddCert(certificate)
	}
	if _, err := chain[0].Verify(options); err != nil {
		return err
	}
	for _, uri := range chain[0].URIs {
		if strings.HasPrefix(uri.String(), "rollcall://member/") {
			return nil
		}
	}
	return chain[0].VerifyHostname(host)
}

func readPEM(field, value string) (content []byte, err error) {
	if !strings.Contains(value, "-----BEGIN") {
		value, err = readText(field, value)
	}
	return []byte(value), err
}

func readText(field, path string) (string, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return "", invalidField(field, "%v; name a readable file", err)
	}
	return strings.TrimSpace(strings.TrimPrefix(string(content), "\ufeff")), nil
}

// bearerToken adds the token to each request.
type bearerToken struct {
	config *Config
	last   atomic.Pointer[string]
}

func (b *bearerToken) load() (err error) {
	field, token := "Token", b.config.Token
	if b.config.TokenFile != "" {
		field = "TokenFile"
		if token, err = readText(field, b.config.TokenFile); err != nil {
			return err
		}
	}
	if token == "" || strings.ContainsFunc(token, func(r rune) bool { return r < '!' || r > '~' }) {
		return invalidField(field, "is empty, or holds a character that no token has; give the token alone")
	}
	b.last.Store(&token)
	return nil
}

func (b *bearerToken) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	// The file may be in the middle of a rotation, while the last token is still valid.
	_ = b.load()
	return map[string]string{"authorization": "Bearer " + *b.last.Load()}, nil
}

// RequireTransportSecurity is false because Config.check permits plaintext on loopback only.
func (*bearerToken) RequireTransportSecurity() bool { return false }
