"""What several test files share: small networks, clips, servers and simulated devices."""
