import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.URI;
import org.apache.flink.core.fs.FileSystem;
import org.apache.flink.core.fs.FileSystemFactory;
import org.apache.flink.core.fs.Path;
import org.apache.flink.core.fs.RecoverableFsDataOutputStream;
import org.apache.flink.core.fs.RecoverableWriter;
import org.apache.flink.core.fs.local.LocalFileSystem;
import org.apache.flink.core.fs.local.LocalRecoverableWriter;

/**
 * Flink's local file system with a write buffer for the file sink, which otherwise makes two system calls for each row.
 * Files are synced and committed as usual. META-INF/services registers this class.
 */
public class BufferedFiles implements FileSystemFactory {
    @Override
    public String getScheme() {
        return "file";
    }

    @Override
    public FileSystem create(URI uri) {
        return new Local();
    }

    static class Local extends LocalFileSystem {
        @Override
        public LocalRecoverableWriter createRecoverableWriter() {
            return new LocalRecoverableWriter(this) {
                @Override
                public RecoverableFsDataOutputStream open(Path path) throws IOException {
                    return new Stream(super.open(path));
                }
            };
        }
    }

    static class Stream extends RecoverableFsDataOutputStream {
        final RecoverableFsDataOutputStream file;
        final OutputStream buffer;
        long position; // the sink asks for it before each row

        Stream(RecoverableFsDataOutputStream file) {
            this.file = file;
            this.buffer = new BufferedOutputStream(file, 64 << 10);
        }

        @Override
        public void write(int value) throws IOException {
            buffer.write(value);
            position++;
        }

        @Override
        public void write(byte[] bytes, int offset, int length) throws IOException {
            buffer.write(bytes, offset, length);
            position += length;
        }

        @Override
        public long getPos() {
            return position;
        }

        @Override
        public void flush() throws IOException {
            buffer.flush();
        }

        @Override
        public void sync() throws IOException {
            flush();
            file.sync();
        }

        @Override
        public RecoverableWriter.ResumeRecoverable persist() throws IOException {
            flush();
            return file.persist();
        }

        @Override
        public Committer closeForCommit() throws IOException {
            flush();
            return file.closeForCommit();
        }

        @Override
        public void close() throws IOException {
            buffer.close();
        }
    }
}
